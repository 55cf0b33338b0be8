#include "ab/replay_plan.hpp"

#include "base/estimate.hpp"
#include "cli/text_table.hpp"
#include "replay/assumptions.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <utility>

namespace queen::bench::ab {
namespace {

using namespace std::chrono_literals;

constexpr std::array<std::string_view, 6> kClientOptions{
    "producers", "consumers", "pop_batch", "pop_partitions", "poll_interval", "work_time"};

double read_speed(const ctl::Arguments& arguments) {
    const auto speed = settings::parse_real(arguments.text("speed", "1"));
    check_usage(speed && *speed >= 0.001 && *speed <= 100'000,
                "--speed must be a number from 0.001 to 100000");
    return *speed;
}

Workload clients_of(const replay::Recording& recording, const Overrides& overrides) {
    const bool tasks = recording.delivery == DeliveryMode::unordered;
    Workload workload{.name = "replay",
                      .partitions = std::ssize(recording.partitions) + recording.idle_partitions,
                      .active_partitions = std::ssize(recording.partitions),
                      .producers = 4,
                      .consumers = 4,
                      .pop_batch = tasks ? 1 : 100,
                      .pop_partitions = tasks ? 1 : 10,
                      .groups = std::ssize(recording.groups)};
    if (const conformance::WorkerPool& workers = recording.workers; workers.slots > 0) {
        const std::int64_t fallback = std::exchange(workload.consumers, workers.slots);
        if (!validate(workload)) { // more slots than a replay can connect
            workload.consumers = fallback;
        }
        if (workers.batch > 0 || tasks) {
            workload.pop_batch = std::max<std::int64_t>(workers.batch, 1);
        }
        workload.pop_partitions = workers.partitions;
    }
    for (const auto& entry : overrides) {
        check_usage(std::ranges::contains(kClientOptions, entry.first),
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
    const auto customers = recording.customers();
    plan->has_customers =
        recording.has_priorities() ||
        std::ranges::adjacent_find(customers, std::not_equal_to{}) != customers.end();

    Case test{.workload = clients_of(recording, overrides), .replay = plan};
    const auto is_set = [&](std::string_view key) {
        return std::ranges::contains(overrides, key, &Overrides::value_type::first);
    };
    const auto work_time =
        is_set("work_time") ? std::optional(test.workload.work_time) : std::nullopt;
    recording.workers_estimated = recording.workers_estimated && !is_set("consumers");
    plan->assumptions = replay::assumptions_of(recording, work_time);
    plan->assumptions.emplace_back(
        "Each slot of every group pops for itself from one broker, and prefetches nothing.");
    if (test.workload.consumers < recording.workers.slots && !is_set("consumers")) {
        plan->assumptions.emplace_back(
            "The recorded slots are more than a replay can connect, so it has the default "
            "consumers. Its waits are too long; use what-if, or set consumers.");
    }
    if (plan->speed != 1) {
        plan->assumptions.emplace_back("The speed also divides recorded durations, delays and the "
                                       "periods of rates, and so the waits.");
    }
    if (recording.describes_queue) {
        plan->missing_evidence = replay::missing_evidence(recording, work_time);
    }
    test.workload.description =
        recording.queue + ", " + recording.summary() +
        (plan->speed == 1 ? "" : ", at " + format_number(plan->speed) + "× speed");
    test.workload.duration =
        std::chrono::ceil<std::chrono::milliseconds>(2 * rounds * plan->length());
    return test;
}

} // namespace queen::bench::ab
