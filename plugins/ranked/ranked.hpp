#pragma once
#include <queen/plugin/ranked_source.hpp>

#include <map>
#include <string>
#include <vector>

namespace queen::ranked {

/// The options as configured; plugin.cpp describes them.
struct Options {
    std::string order = "oldest";
    std::string separator = "-";
    std::vector<std::string> weights{};
    plugin::RankedOptions timing{};
    bool strict_shares = false;
};

class Ranked final : public plugin::RankedSource {
public:
    /// @errors throws ConfigError for an invalid order or weight
    Ranked(const Options& options, plugin::CandidateHost& host, const Clock& clock);

    double rank(const plugin::PendingPartition& partition) const override;
    plugin::Share share(const plugin::Scope&, std::string_view partition) const override;
    bool priorities_span_shares() const noexcept override { return !strict_shares_; }
    bool evens_running_jobs() const noexcept override { return order_ == Order::running; }

private:
    enum class Order { oldest, backlog, fair, running };
    static Order parse_order(const std::string& name);
    void add_weight(const std::string& item);
    std::string_view prefix_of(std::string_view partition) const;

    const Order order_;
    const std::string separator_;
    const bool strict_shares_;
    std::map<std::string, std::uint32_t, std::less<>> weights_;
};

} // namespace queen::ranked
