#include "broker/push/pending_limits.hpp"

#include "base/json/json.hpp"
#include "base/repeat.hpp"
#include "broker/work_probe.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <unordered_set>

namespace queen::broker {
namespace {

using namespace store;

constexpr std::chrono::seconds kLimitWarningInterval{60};

struct NameArgument {
    Tenant tenant;
    Text queue;
};

const Query<std::vector<PendingLimits::Name>()> kLimitedQueues{
    "limited_queues", "select tenant_id::text, queue from queen.limited_queues_v1()", kRead};
// A push may wait for this one, so it must not queue behind reports.
const Query<std::vector<bool>(std::vector<NameArgument>)> kQueuesFull{
    "queues_full",
    "select queen.queues_full_v1($1, $2)",
    {.lane = Lane::push, .repeat = Repeat::once}};

} // namespace

Task<> PendingLimits::run(Ticker& ticker, Workers& workers, WorkProbe& probe,
                          std::stop_token stop) {
    return repeat_until_stopped(ticker, workers, clock_,
                                {[this, &probe, stop] { return run_round(probe, stop); },
                                 std::bind_front(&PendingLimits::report, this), kInterval},
                                stop);
}

/// @return when the next round starts
Task<SteadyTime> PendingLimits::run_round(WorkProbe& probe, std::stop_token stop) {
    const auto refreshed = co_await refresh();
    // The pool reports an outage itself.
    if (!refreshed && refreshed.error().code != Errc::unavailable &&
        refreshed.error().code != Errc::shutting_down) {
        report(refreshed.error().message);
    }
    const SteadyTime next = clock_.now() + kInterval;
    if (refreshed && !any()) {
        co_await probe.wait_for(WorkProbe::kLimits, stop);
    }
    co_return next;
}

void PendingLimits::report(const std::string& error) {
    if (const SteadyTime now = clock_.now(); now >= next_warning_) {
        next_warning_ = now + kLimitWarningInterval;
        warn_("cannot check maxPending, so the last result stands: " + error);
    }
}

Task<Result<void>> PendingLimits::refresh() {
    QUEEN_TRY(auto limited, database_.run(kLimitedQueues()));
    co_return co_await count(replace_queues(std::move(limited)));
}

Task<Result<void>> PendingLimits::admit(const PushRequest& request) {
    std::vector<std::string> keys;
    std::ignore = co_await count(activate(request, keys));
    const std::lock_guard lock(mutex_);
    for (const std::string& key : keys) {
        if (const auto found = queues_.find(key); found != queues_.end() && found->second.full) {
            events_.add(
                {request.tenant, found->second.name.queue, metrics::QueueEvent::Kind::rejected});
            co_return fail(Errc::overloaded, "queue " + json::quoted(found->second.name.queue) +
                                                 " has reached maxPending; try again later");
        }
    }
    co_return Result<void>();
}

/// @return the queues that are active
std::vector<PendingLimits::Name> PendingLimits::replace_queues(std::vector<Name> limited) {
    std::unordered_map<std::string, Queue> queues;
    for (Name& name : limited) {
        auto key = queue_key(name.tenant, name.queue);
        queues.emplace(std::move(key), Queue{std::move(name)});
    }
    std::vector<Name> active;
    const SteadyTime now = clock_.now();
    const std::lock_guard lock(mutex_);
    for (const auto& [key, known] : queues_) {
        if (const auto kept = queues.find(key); kept != queues.end()) {
            kept->second.active_until = known.active_until;
            kept->second.full = known.full;
            if (known.active_until > now) {
                active.push_back(known.name);
            }
        }
    }
    queues_.swap(queues);
    any_.store(!queues_.empty(), std::memory_order_relaxed);
    return active;
}

/// Marks the request's queues that have a limit as active, and adds their keys to `keys`.
/// @return those that were not active, and so have no current count
std::vector<PendingLimits::Name> PendingLimits::activate(const PushRequest& request,
                                                         std::vector<std::string>& keys) {
    std::unordered_set<std::string_view> names;
    for (const PushItem& item : request.items) {
        names.insert(item.queue);
    }
    std::vector<Name> uncounted;
    const SteadyTime now = clock_.now();
    for (const std::string_view name : names) {
        auto key = queue_key(request.tenant, name);
        const std::lock_guard lock(mutex_);
        if (const auto found = queues_.find(key); found != queues_.end()) {
            if (std::exchange(found->second.active_until, now + kActiveFor) <= now) {
                uncounted.push_back(found->second.name);
            }
            keys.push_back(std::move(key));
        }
    }
    return uncounted;
}

Task<Result<void>> PendingLimits::count(std::vector<Name> names) {
    if (names.empty()) {
        co_return Result<void>();
    }
    std::vector<NameArgument> arguments;
    arguments.reserve(names.size());
    for (const Name& name : names) {
        arguments.push_back({name.tenant, name.queue});
    }
    // In an outage, a push must not wait long here on its way to the spool.
    QUEEN_TRY(const auto full,
              database_.run(kQueuesFull(arguments).until(clock_.now() + kInterval)));
    const std::lock_guard lock(mutex_);
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (const auto found = queues_.find(queue_key(names[i].tenant, names[i].queue));
            found != queues_.end()) {
            found->second.full = full.at(i);
        }
    }
    co_return Result<void>();
}

} // namespace queen::broker
