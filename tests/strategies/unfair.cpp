// A source that serves the key "slow" only when no other has jobs. It can crash instead.
#include <queen/plugin/ranked_source.hpp>

#include <cstdlib>

namespace plugin = queen::plugin;

constexpr queen_option kOptions[] = {
    plugin::boolean("crash", {.fallback = "false"}, "Abort at the first job."),
};

class Unfair final : public plugin::RankedSource {
public:
    explicit Unfair(plugin::Host& host)
        : RankedSource(host, host.clock(), {.max_wait = std::chrono::hours(1)}),
          crashes_(host.boolean("crash")) {}

    double rank(const plugin::PendingPartition& partition) const override {
        if (crashes_) {
            std::abort();
        }
        return partition.name == "slow" ? 1 : 0;
    }

private:
    const bool crashes_;
};

QUEEN_RANKED_PLUGIN("test.unfair", "1.0.0", kOptions, Unfair)
