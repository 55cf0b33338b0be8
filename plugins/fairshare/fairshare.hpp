#pragma once
#include <queen/plugin/ranked_source.hpp>

namespace queen::fairshare {

/// Each key is a share of the workers' time.
class FairShare final : public plugin::RankedSource {
public:
    FairShare(plugin::CandidateHost& host, const Clock& clock, plugin::RankedOptions timing = {},
              bool strict_shares = false)
        : RankedSource(host, clock, timing), strict_shares_(strict_shares) {}

    double rank(const plugin::PendingPartition&) const override { return 0; }
    plugin::Share share(const plugin::Scope&, std::string_view partition) const override;
    bool shares_time() const noexcept override { return true; }
    bool uses_key_weights() const noexcept override { return true; }
    bool priorities_span_shares() const noexcept override { return !strict_shares_; }

private:
    const bool strict_shares_;
};

} // namespace queen::fairshare
