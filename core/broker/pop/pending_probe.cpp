#include "broker/pop/pending_probe.hpp"

#include "broker/pop/parking.hpp"
#include "broker/pop/pop.hpp"
#include "model/names.hpp"

#include <utility>

namespace queen::broker {
namespace {

std::string key_of(const PendingQuery& query) {
    auto key = queue_key(query.tenant, query.queue);
    key.append(1, kKeySeparator);
    key.append(scope_member(query.group, query.partition, query.labels));
    key.append(query.recent_only ? 1 : 0, kKeySeparator);
    return key;
}

} // namespace

PendingQuery pending_query(const PopRequest& request) {
    PendingQuery query{.tenant = request.tenant,
                       .queue = request.queue,
                       .group = request.group,
                       .partition = {},
                       .labels = {}};
    if (request.shape == PopRequest::Shape::pinned) {
        query.partition = request.partition;
    } else if (request.shape == PopRequest::Shape::discovery) {
        query.labels = {request.ns, request.task};
    }
    return query;
}

PendingProbe::PendingProbe(Store& store, const Clock& clock, std::chrono::milliseconds wait,
                           metrics::PopCounters& counters)
    : store_(store), clock_(clock), wait_(wait), counters_(counters) {}

void PendingProbe::ask(const PendingQuery& query, Answer answer) {
    const auto key = key_of(query);
    {
        const std::lock_guard lock(mutex_);
        const auto [at, started] = running_.try_emplace(key);
        if (!started) {
            at->second.next.push_back(std::move(answer));
            return;
        }
        at->second.now.push_back(std::move(answer));
    }
    run(key, query);
}

void PendingProbe::run(const std::string& key, const PendingQuery& query) {
    store_.has_pending(clock_.now() + wait_, query, [this, key, query](const Result<bool>& result) {
        (!result   ? counters_.probes_failed
         : *result ? counters_.probes_pending
                   : counters_.probes_none)
            .add();
        std::vector<Answer> answers;
        bool again = false;
        {
            const std::lock_guard lock(mutex_);
            const auto at = running_.find(key);
            answers = std::move(at->second.now);
            at->second.now = std::exchange(at->second.next, {});
            again = !at->second.now.empty();
            if (!again) {
                running_.erase(at);
            }
        }
        if (again) {
            run(key, query);
        }
        for (const auto& answer : answers) {
            answer(result);
        }
    });
}

bool PendingProbe::due(const PendingQuery& query, std::chrono::milliseconds interval) {
    const auto now = clock_.now();
    const std::lock_guard lock(mutex_);
    pruner_.prune(asked_, [&](SteadyTime asked) { return now - asked >= interval; });
    const auto [at, fresh] = asked_.try_emplace(key_of(query), now);
    if (!fresh && now - at->second < interval) {
        return false;
    }
    at->second = now;
    return true;
}

void PendingProbe::found(const PendingQuery& query) {
    const std::lock_guard lock(mutex_);
    asked_.erase(key_of(query));
}

} // namespace queen::broker
