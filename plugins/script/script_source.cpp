#include "script_source.hpp"

namespace queen::script {
namespace {

bool withholds(const Policy& policy) {
    return policy.defines(Decision::not_before) || policy.defines(Decision::worker);
}

} // namespace

ScriptSource::ScriptSource(plugin::CandidateHost& host, const Clock& clock,
                           std::unique_ptr<Policy> policy, Options options)
    : RankedSource(host, clock, options.timing, withholds(*policy) ? this : nullptr),
      policy_(std::move(policy)), options_(options) {}

template <class Value>
std::optional<Value> ScriptSource::value_of(const plugin::Scope& scope,
                                            Outcome<Value> outcome) const {
    if (!outcome.error.empty()) {
        report_decision_error(scope, outcome.error);
    }
    return std::move(outcome.value);
}

double ScriptSource::rank(const plugin::PendingPartition& key) const {
    constexpr double kLast = std::numeric_limits<double>::infinity();
    return has_rank_ ? value_of(key.scope, policy_->rank(key)).value_or(kLast) : 0;
}

plugin::Share ScriptSource::share(const plugin::Scope& scope, std::string_view key) const {
    if (!shares_time()) {
        return {};
    }
    return value_of(scope, policy_->share(scope, key)).value_or(plugin::Share{std::string(key)});
}

SteadyTime ScriptSource::not_before(const plugin::PendingPartition& key) const {
    return value_of(key.scope, policy_->not_before(key)).value_or(SteadyTime::min());
}

std::string ScriptSource::reserved_for(const plugin::Scope& scope, std::string_view key) const {
    return value_of(scope, policy_->worker(scope, key)).value_or("");
}

Nanoseconds ScriptSource::reservation_wait() const noexcept {
    return policy_->defines(Decision::worker) ? options_.wait : Nanoseconds{0};
}

} // namespace queen::script
