#pragma once
#include <queen/plugin/last_consumers.hpp>
#include <queen/plugin/ranked_source.hpp>

namespace queen::fairshare {

/// Each key is a share of the workers' time. With an affinity, its jobs wait that long for the
/// worker that last ran one.
class FairShare final : private plugin::Withholding, public plugin::RankedSource {
public:
    FairShare(plugin::CandidateHost& host, const Clock& clock, plugin::RankedOptions timing = {},
              bool strict_shares = false, Nanoseconds affinity = {})
        : RankedSource(host, clock, timing, affinity.count() > 0 ? this : nullptr),
          strict_shares_(strict_shares), affinity_(affinity) {}

    double rank(const plugin::PendingPartition&) const override { return 0; }
    plugin::Share share(const plugin::Scope&, std::string_view partition) const override;
    bool shares_time() const noexcept override { return true; }
    bool uses_key_weights() const noexcept override { return true; }
    bool priorities_span_shares() const noexcept override { return !strict_shares_; }
    void stats(plugin::Stats& out) override;

private:
    static constexpr std::size_t kRememberedKeys = 250'000;

    Nanoseconds reservation_wait() const noexcept override { return affinity_; }
    std::string reserved_for(const plugin::Scope& scope, std::string_view key) const override {
        return workers_.of(scope, key);
    }
    void delivered(const plugin::Scope& scope, std::string_view key,
                   std::string_view worker) override {
        workers_.record(scope, key, worker);
    }

    const bool strict_shares_;
    const Nanoseconds affinity_;
    plugin::LastConsumers workers_{kRememberedKeys};
};

} // namespace queen::fairshare
