#include "broker/produce/delayed_push.hpp"

#include "broker/push/originals.hpp"
#include "broker/spool/spool.hpp"
#include "broker/timers/delayed_message.hpp"
#include "broker/timers/timers.hpp"
#include "broker/transactions/transaction.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace queen::broker {
namespace {

/// A guess that keeps each statement short.
constexpr std::size_t kTimersPerStatement = 500;

Task<Result<std::vector<TimerVerdict>>> set_timers(Engine& engine, const PushRequest& request,
                                                   std::span<TimerOp> ops) {
    if (!engine.timers.accepts(ops)) {
        engine.timers.count_rejected(metrics::TimerRefused::disabled);
        co_return fail(Errc::unavailable, "delayed messages need timers, which are switched off");
    }
    co_return co_await engine.timers.apply(request.tenant, request.producer_sub, ops);
}

/// The first of the items, as many as one statement takes. A statement applies its timers in the
/// order of their keys, so an item that repeats a job id waits for the next one.
std::span<const std::size_t> next_statement(const std::vector<PushItem>& all,
                                            std::span<const std::size_t> items) {
    items = items.first(std::min(kTimersPerStatement, items.size()));
    std::set<std::pair<std::string_view, std::string_view>> jobs;
    return {items.begin(), std::ranges::find_if(items, [&](std::size_t i) {
                return !all[i].job.id.empty() && all[i].debounce.key.empty() &&
                       !jobs.emplace(all[i].queue, all[i].job.id).second;
            })};
}

/// Stores a request in which every item is delayed.
Task<PushResults> schedule(Engine& engine, PushRequest& request) {
    static Uuid7 ids;
    const PushLayout layout = lay_out(request.items, ids);
    std::vector<std::size_t> distinct;
    for (const auto& group : layout.groups) {
        distinct.insert(distinct.end(), group.items.begin(), group.items.end());
    }
    PushResults results(request.items.size());
    for (std::span<const std::size_t> left = distinct; !left.empty();) {
        const auto items = next_statement(request.items, left);
        left = left.subspan(items.size());
        std::vector<TimerOp> ops;
        for (const std::size_t i : items) {
            ops.push_back(timer_for(request.items[i], layout.slots[i].message_id));
        }
        const auto verdicts = co_await set_timers(engine, request, ops);
        std::vector<Duplicate> duplicates;
        std::vector<PushItemResult*> unresolved;
        for (std::size_t n = 0; n < items.size(); ++n) {
            PushItemResult& result = results[items[n]];
            if (!verdicts) {
                result.error = verdicts.error().message;
                result.cause = verdicts.error().code;
            } else if ((*verdicts)[n].set()) {
                result.status = PushStatus::queued;
                result.message_id = ops[n].message_id;
            } else { // a resend or an unfinished job, or the original is being appended right now
                result.status = PushStatus::duplicate;
                duplicates.push_back(
                    {request.tenant, &request.items[items[n]], {.timer_key = ops[n].key}});
                unresolved.push_back(&result);
            }
        }
        auto originals = co_await engine.originals.find(duplicates);
        for (std::size_t n = 0; n < originals.size(); ++n) {
            set_original(*unresolved[n], std::move(originals[n]));
        }
    }
    finish_results(results, request.items, layout);
    co_return results;
}

} // namespace

Task<PushResults> push_with_delays(Engine& engine, PushRequest& request) {
    PushRequest immediate{request.tenant, {}, request.hold, request.producer_sub};
    PushRequest delayed = immediate;
    for (const PushItem& item : request.items) {
        (is_delayed(item) ? delayed : immediate).items.push_back(item);
    }
    PushResults stored;
    if (!immediate.items.empty()) {
        stored = co_await engine.spool.push(immediate);
    }
    PushResults scheduled = co_await schedule(engine, delayed);

    PushResults results;
    results.reserve(request.items.size());
    auto next_stored = stored.begin();
    auto next_scheduled = scheduled.begin();
    for (const PushItem& item : request.items) {
        results.push_back(std::move(is_delayed(item) ? *next_scheduled++ : *next_stored++));
    }
    co_return results;
}

Task<TransactionResult> commit_with_delays(Engine& engine, TransactionRequest& request) {
    static Uuid7 ids;
    std::vector<PushItem> all = std::exchange(request.pushes, {});
    std::vector<PushItem> delayed;
    for (const PushItem& item : all) {
        (is_delayed(item) ? delayed : request.pushes).push_back(item);
    }
    const PushLayout layout = lay_out(delayed, ids);
    const std::size_t own_timers = request.timers.size();
    std::vector<std::size_t> timer_of(delayed.size());
    for (const auto& group : layout.groups) {
        for (const std::size_t i : group.items) {
            timer_of[i] = request.timers.size();
            request.timers.push_back(timer_for(delayed[i], layout.slots[i].message_id));
        }
    }
    TransactionResult result = co_await engine.transactions.run(request);
    if (result.verdict == TransactionResult::Verdict::committed) {
        const auto stored = std::exchange(result.pushes, {});
        for (std::size_t i = 0, next = 0; i < all.size(); ++i) {
            if (!is_delayed(all[i])) {
                all[i] = std::move(request.pushes[i - next]);
                result.pushes.push_back(stored[i - next]);
                continue;
            }
            const std::size_t leader = layout.slots[next].leader;
            result.pushes.push_back({layout.slots[leader].message_id,
                                     leader != next || !result.timers[timer_of[leader]].set()});
            all[i] = std::move(delayed[next++]);
        }
        result.timers.resize(own_timers);
    }
    request.timers.resize(own_timers);
    request.pushes = std::move(all);
    co_return result;
}

} // namespace queen::broker
