#pragma once
#include "policy.hpp"

#include <queen/plugin/ranked_source.hpp>

namespace queen::script {

/// Serves keys as a script decides. Without `rank` and `share`, they are served as by fairshare.
class ScriptSource final : private plugin::Withholding, public plugin::RankedSource {
public:
    struct Options {
        plugin::RankedOptions timing;
        Nanoseconds wait; ///< of a job for its worker
        bool strict_shares;
    };
    ScriptSource(plugin::CandidateHost& host, const Clock& clock, std::unique_ptr<Policy> policy,
                 Options options);

    double rank(const plugin::PendingPartition& key) const override;
    plugin::Share share(const plugin::Scope& scope, std::string_view key) const override;
    bool shares_time() const noexcept override { return has_share_ || !has_rank_; }
    bool uses_key_weights() const noexcept override { return !has_share_ && !has_rank_; }
    /// A source that shares time counts the running jobs anyway. Only a script that needs the count
    /// pays for it: equal ranks then take turns, so each claim covers more keys.
    bool evens_running_jobs() const noexcept override {
        return !shares_time() && policy_->may_read_running();
    }
    bool priorities_span_shares() const noexcept override { return !options_.strict_shares; }

private:
    SteadyTime not_before(const plugin::PendingPartition& key) const override;
    std::string reserved_for(const plugin::Scope& scope, std::string_view key) const override;
    Nanoseconds reservation_wait() const noexcept override;
    bool ages_own_partitions() const noexcept override { return true; }

    /// Reports the error of a call, if it has one.
    template <class Value>
    std::optional<Value> value_of(const plugin::Scope& scope, Outcome<Value> outcome) const;

    const std::unique_ptr<Policy> policy_;
    const Options options_;
    const bool has_rank_ = policy_->defines(Decision::rank);
    const bool has_share_ = policy_->defines(Decision::share);
};

} // namespace queen::script
