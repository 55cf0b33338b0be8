#include "broker/pop/pending_probe.hpp"

#include "model/names.hpp"
#include "store/database.hpp"

#include <utility>

namespace queen::broker {
namespace {

using namespace store;

constexpr QueryOptions kProbe{.lane = Lane::pop, .repeat = Repeat::once};
const Query<bool(Text queue, Text group, Tenant)> kHasPending{
    "has_pending", "select queen.log_has_pending_v1($1, $2, $3)", kProbe};
const Query<bool(Text queue, Text group, Tenant)> kRecent{
    "recent_has_pending", "select queen.log_recent_has_pending_v1($1, $2, $3)", kProbe};
const Query<bool(Text queue, Text partition, Text group, Tenant)> kPartition{
    "partition_has_pending", "select queen.log_partition_has_pending_v1($1, $2, $3, $4)", kProbe};
const Query<bool(Text ns, Text task, Text group, Tenant)> kDiscoverHasPending{
    "discover_has_pending", "select queen.log_discover_has_pending_v1($1, $2, $3, $4)", kProbe};

Bound<bool> probe_of(const PopRequest& pop, bool recent_only) {
    if (pop.shape == PopRequest::Shape::discovery) {
        return kDiscoverHasPending(pop.ns, pop.task, pop.group, pop.tenant);
    }
    if (pop.shape == PopRequest::Shape::pinned) {
        return kPartition(pop.queue, pop.partition, pop.group, pop.tenant);
    }
    return (recent_only ? kRecent : kHasPending)(pop.queue, pop.group, pop.tenant);
}

/// Names hold no control characters, and those that a shape does not use are empty.
std::string probe_key(const PopRequest& pop, bool recent_only = false) {
    std::string key(recent_only ? 1 : 0, kKeySeparator);
    for (const auto* name :
         {&pop.tenant, &pop.queue, &pop.group, &pop.partition, &pop.ns, &pop.task}) {
        key.append(*name).push_back(kKeySeparator);
    }
    return key;
}

} // namespace

Task<Result<bool>> PendingProbe::pending(const PopRequest& request, bool recent_only) {
    return suspend<Result<bool>>([this, &request, recent_only](Resume<Result<bool>> resume) {
        std::string key = probe_key(request, recent_only);
        {
            const std::lock_guard lock(mutex_);
            if (const auto [next, first] = next_.try_emplace(key); !first) {
                next->second.push_back(std::move(resume));
                return;
            }
        }
        spawn(run(std::move(key), request, recent_only, {std::move(resume)}));
    });
}

Task<> PendingProbe::run(std::string key, PopRequest request, bool recent_only, Callers callers) {
    const auto pending = co_await database_.run(probe_of(request, recent_only));
    (!pending   ? counters_.probes_failed
     : *pending ? counters_.probes_pending
                : counters_.probes_none)
        .add();
    Callers later;
    {
        const std::lock_guard lock(mutex_);
        later.swap(next_.at(key));
        if (later.empty()) {
            next_.erase(key);
        }
    }
    if (!later.empty()) { // it runs while these callers continue
        spawn(run(std::move(key), std::move(request), recent_only, std::move(later)));
    }
    for (const auto& resume : callers) {
        resume(pending);
    }
}

bool PendingProbe::due(const PopRequest& request, std::chrono::milliseconds interval) {
    const auto now = clock_.now();
    const std::lock_guard lock(mutex_);
    pruner_.prune(asked_, [&](SteadyTime asked) { return now - asked >= interval; });
    const auto [at, fresh] = asked_.try_emplace(probe_key(request), now);
    if (!fresh && now - at->second < interval) {
        return false;
    }
    at->second = now;
    return true;
}

void PendingProbe::found(const PopRequest& request) {
    const std::lock_guard lock(mutex_);
    asked_.erase(probe_key(request));
}

} // namespace queen::broker
