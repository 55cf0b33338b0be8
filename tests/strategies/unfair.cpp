// A source that serves the key "slow" only when no other has jobs. It can also crash or be slow.
#include <queen/plugin/ranked_source.hpp>

#include <cstdlib>
#include <ctime>
#include <thread>

namespace plugin = queen::plugin;

constexpr queen_option kOptions[] = {
    plugin::boolean("crash", {.fallback = "false"}, "Abort at the first job."),
    plugin::boolean("in_thread", {.fallback = "false"}, "Crash in a thread of its own."),
    plugin::boolean("slow", {.fallback = "false"}, "Exceed the CPU budget of every call."),
};

class Unfair final : public plugin::RankedSource {
public:
    explicit Unfair(plugin::Host& host)
        : RankedSource(host, host.clock(), {.max_wait = std::chrono::hours(1)}),
          crashes_(host.boolean("crash")), in_thread_(host.boolean("in_thread")),
          slow_(host.boolean("slow")) {}

    double rank(const plugin::PendingPartition& partition) const override {
        if (crashes_ && in_thread_) {
            std::thread([] { std::abort(); }).join();
        } else if (crashes_) {
            std::abort();
        }
        const std::clock_t end = slow_ ? std::clock() + CLOCKS_PER_SEC / 8 : 0;
        while (slow_ && std::clock() < end) {
        }
        return partition.name == "slow" ? 1 : 0;
    }

private:
    const bool crashes_, in_thread_, slow_;
};

QUEEN_RANKED_PLUGIN("test.unfair", "1.0.0", kOptions, Unfair)
