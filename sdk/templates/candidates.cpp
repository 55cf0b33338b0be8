// Serves partitions in the order of their name prefixes, and otherwise oldest first.
#include <queen/plugin/ranked_source.hpp>

namespace plugin = queen::plugin;

constexpr queen_option kOptions[] = {
    plugin::text_list("prefixes", {.fallback = "[urgent-]"}, "Prefixes, most important first."),
};

class Strategy final : public plugin::RankedSource {
public:
    explicit Strategy(plugin::Host& host)
        : RankedSource(host, host.clock()), prefixes_(host.strings("prefixes")) {}

    // The lowest rank is served first.
    double rank(const plugin::PendingPartition& partition) const override {
        std::size_t i = 0;
        while (i < prefixes_.size() && !partition.name.starts_with(prefixes_[i])) {
            ++i;
        }
        return static_cast<double>(i);
    }

private:
    const std::vector<std::string> prefixes_;
};

QUEEN_RANKED_PLUGIN("com.example.mine", "0.1.0", kOptions, Strategy)
