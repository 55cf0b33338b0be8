#include "ab/replay_plan.hpp"

#include "base/estimate.hpp"
#include "queenctl/text_table.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::bench::ab {
namespace {

using namespace std::chrono_literals;

/// A recording shows when messages arrived, but not how its clients were set up.
constexpr std::array<std::string_view, 6> kClientOptions{
    "producers", "consumers", "pop_batch", "pop_partitions", "poll_interval", "work_time"};

double read_speed(const ctl::Arguments& arguments) {
    const auto speed = settings::parse_real(arguments.text("speed", "1"));
    check_usage(speed && *speed >= 0.001 && *speed <= 100'000,
                "--speed must be a number from 0.001 to 100000");
    return *speed;
}

Workload clients_of(const replay::Recording& recording, const Overrides& overrides) {
    Workload workload{.name = "replay",
                      .partitions = std::ssize(recording.partitions) + recording.idle_partitions,
                      .active_partitions = std::ssize(recording.partitions),
                      .producers = 4,
                      .consumers = 4,
                      .pop_batch = 100,
                      .pop_partitions = 10,
                      .groups = std::ssize(recording.groups)};
    for (const auto& entry : overrides) {
        check_usage(std::ranges::count(kClientOptions, entry.first) > 0,
                    settings::shown(entry.first) +
                        " does not apply to a replay; allowed: producers, consumers, pop_batch, "
                        "pop_partitions, poll_interval, work_time");
    }
    apply_overrides(overrides, workload);
    check_usage(workload.producers > 0 && workload.consumers > 0,
                "a replay needs producers and consumers");
    valid(validate(workload));
    return workload;
}

} // namespace

Case plan_replay(const ctl::Arguments& arguments, std::int64_t rounds, const Overrides& overrides) {
    for (const std::string_view other : {"workload", "partitions", "idle", "file", "duration"}) {
        valid(arguments.exclusive({"replay", other}));
    }
    const auto plan = std::make_shared<Replay>();
    plan->speed = read_speed(arguments);
    const std::string file = arguments.text("replay");
    replay::Recording& recording = plan->recording;
    recording = valid(
        replay::parse_recording(ctl::printable(file), read_file(file, replay::kMaxFileBytes)));
    if (recording.groups.empty()) {
        recording.groups = {"replay"};
    }
    check_usage(std::ssize(recording.arrivals) >= rounds,
                "the recording needs a message for each of the " + std::to_string(rounds) +
                    " rounds; record for longer, or lower --rounds");
    plan->slices = replay::slice(recording.arrivals, static_cast<std::size_t>(rounds),
                                 std::chrono::round<Nanoseconds>(kLongestSlice * plan->speed));
    check_usage(std::ssize(plan->slices) <= kMaxRounds, "the replay would need more than " +
                                                            std::to_string(kMaxRounds) +
                                                            " rounds; raise --speed");

    Case test{.workload = clients_of(recording, overrides), .replay = plan};
    test.workload.description =
        recording.queue + ", " + recording.summary() +
        (plan->speed == 1 ? "" : ", at " + format_number(plan->speed) + "× speed");
    Nanoseconds length{0};
    for (std::size_t round = 0; round < plan->slices.size(); ++round) {
        length += plan->length(round);
    }
    test.workload.duration = std::chrono::ceil<std::chrono::milliseconds>(2 * length);
    return test;
}

} // namespace queen::bench::ab
