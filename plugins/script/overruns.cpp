#include "overruns.hpp"

namespace queen::script {
namespace {

auto overrun_key(const plugin::Scope& scope, std::string_view key) {
    return std::tuple<std::string_view, std::string_view, std::string_view>(scope.queue.tenant,
                                                                            scope.queue.name, key);
}

} // namespace

bool Overruns::skips(const plugin::PendingPartition& key, SteadyTime now) {
    if (now >= until_) {
        errors_.clear();
        wasted_ = {};
    }
    return wasted_ > kPeriod / 50 || errors_.contains(overrun_key(key.scope, key.name));
}

const std::string* Overruns::error_for(const plugin::PendingPartition& key) const {
    if (const auto own = errors_.find(overrun_key(key.scope, key.name)); own != errors_.end()) {
        return &own->second;
    }
    const auto first = errors_.lower_bound(overrun_key(key.scope, ""));
    if (first == errors_.end()) {
        return nullptr;
    }
    const auto& [tenant, queue, name] = first->first;
    return tenant == key.scope.queue.tenant && queue == key.scope.queue.name ? &first->second
                                                                             : nullptr;
}

void Overruns::add(const plugin::PendingPartition& key, std::string error, SteadyTime start,
                   SteadyTime end) {
    until_ = errors_.empty() ? end + kPeriod : until_;
    wasted_ += end - start;
    errors_.emplace(overrun_key(key.scope, key.name), std::move(error));
}

} // namespace queen::script
