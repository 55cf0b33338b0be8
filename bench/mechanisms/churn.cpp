// Measures the broker's memory while clients keep using new queue and partition names.
#include "base/clock.hpp"
#include "harness/api.hpp"
#include "pause.hpp"
#include "queenctl/text_table.hpp"
#include "scenario.hpp"
#include "subject.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <iostream>
#include <stdexcept>

namespace queen::bench {
namespace {

constexpr std::size_t kQueuesPerSecond = 20;
constexpr std::size_t kPartitionsPerSecond = 250;
constexpr std::size_t kPhases = 3;

std::string plugin_yaml(const std::string& source) {
    // A fifth of the default interval, so that each phase includes a rebuild of the hot-list.
    const std::string options = source == "hotlist" ? "idle_sweep: 60s" : "";
    return "extra_plugins: [{name: " + source + ", path: " + source + ".so, options: {" + options +
           "}}]\n";
}

void expect_success(const test::HttpResponse& response) {
    if (response.status >= 300) {
        throw std::runtime_error("a request failed: " + response.body);
    }
}

/// One broker and its client.
class ChurnLoad {
public:
    explicit ChurnLoad(const std::string& source)
        : subject_(source, plugin_yaml(source)), api_(subject_.port()) {}

    /// Sends one second's traffic. Half of the queues are deleted; all other names are abandoned.
    void step(std::size_t phase) {
        deliver("long-lived", kPartitionsPerSecond);
        for (std::size_t i = 0; i < kQueuesPerSecond; ++i) {
            const auto queue = new_name();
            deliver(queue, 1);
            if (i % 2 == 0) {
                expect_success(api_.remove(queue));
            }
        }
        const auto mib = static_cast<double>(resident_bytes(subject_.pid())) / (1 << 20);
        peak_mib_.at(phase) = std::max(peak_mib_.at(phase), mib);
    }

    std::vector<std::string> row() const {
        const auto [first, second, third] = peak_mib_;
        return {subject_.source(), fixed(first, 1), fixed(second, 1), fixed(third, 1),
                fixed(third / second, 2)};
    }

private:
    std::string new_name() { return "a-name-about-as-long-as-a-uuid-" + std::to_string(++names_); }

    /// Pushes one message to each of `partitions` new partitions and consumes them.
    void deliver(const std::string& queue, std::size_t partitions) {
        std::vector<std::array<std::string, 3>> items;
        while (items.size() < partitions) {
            items.push_back({new_name(), "1", "1"});
        }
        expect_success(api_.push(queue, items));
        for (std::size_t received = 0; received < partitions;) {
            const auto popped = api_.pop(queue, "consumerGroup=g&batch=50&partitions=50&wait=true");
            if (popped.messages.empty()) {
                throw std::runtime_error("a message was not delivered: " + popped.body);
            }
            expect_success(api_.ack_all(popped.messages, "g"));
            received += popped.messages.size();
        }
    }

    Subject subject_;
    test::Api api_;
    std::size_t names_ = 0;
    std::array<double, kPhases> peak_mib_{};
};

} // namespace

void run(const Churn& churn, std::ostream& out) {
    std::deque<ChurnLoad> loads(churn.sources.begin(), churn.sources.end());
    const auto& clock = SystemClock::instance();
    const auto start = clock.now();
    std::size_t steps = 0;
    for (std::size_t phase = 0; phase < kPhases; ++phase) {
        std::cerr << "phase " << phase + 1 << "/" << kPhases << "\n";
        for (std::int64_t second = 0; second < churn.seconds; ++second) {
            for (auto& load : loads) {
                load.step(phase);
            }
            pause(std::max(start + std::chrono::seconds(++steps) - clock.now(), Nanoseconds{0}));
        }
    }
    ctl::TextTable table(
        {{"source"}, {"phase 1", true}, {"phase 2", true}, {"phase 3", true}, {"3 / 2", true}});
    for (const auto& load : loads) {
        table.add(load.row());
    }
    out << "Peak resident MiB with " << steps * kQueuesPerSecond << " new queues and "
        << steps * kPartitionsPerSecond << " new partitions of one queue in "
        << (clock.now() - start) / std::chrono::seconds(1) << " s\n\n";
    table.print(out);
}

} // namespace queen::bench
