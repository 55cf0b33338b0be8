#include "broker/pop/starvation_guard.hpp"

#include "base/await.hpp"
#include "base/json/json.hpp"
#include "model/names.hpp"
#include "model/polling.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <utility>

namespace queen::broker {
namespace {

constexpr std::size_t kGroupsPerStatement = 64;
/// For how many audits an idle source is checked after it has missed a partition.
constexpr int kDistrustedAudits = 10;

/// Workers with long jobs pop less often than audits run. Their partitions' waits are kept for this
/// long.
constexpr std::chrono::hours kLongestPause{1};

struct AuditArguments {
    store::Tenant tenant;
    store::Text queue, group;
    Uuid after;
};

const store::Query<std::vector<AuditPage>(std::vector<AuditArguments>)> kAudit{
    "audit", "select * from queen.log_audit_v1($1, $2, $3, $4, p_limited => true)", store::kRead};

template <class Item>
std::vector<Item> take_last(std::vector<Item>& items, std::size_t count) {
    const auto first = items.end() - static_cast<std::ptrdiff_t>(std::min(count, items.size()));
    std::vector<Item> taken(std::make_move_iterator(first), std::make_move_iterator(items.end()));
    items.erase(first, items.end());
    return taken;
}

const char* describe(StarvationGuard::Cause cause) {
    switch (cause) {
    case StarvationGuard::Cause::source_idle:
        return "the source found nothing pending";
    case StarvationGuard::Cause::source_busy:
        return "consumers are behind, or the source skips the partition";
    case StarvationGuard::Cause::withhold_limit:
        return "the source has withheld everything for pop.withhold_limit, so one batch is "
               "released";
    }
    return "";
}

} // namespace

std::vector<GroupWatch::Overdue> GroupWatch::take_overdue(std::size_t count, Turn turn,
                                                          const Clock& clock,
                                                          const WithheldUntil& withheld) {
    std::unique_lock lock(mutex_);
    if (overdue_.empty() || (turn == Turn::one_start_in_eight && owed_starts_ > 0) ||
        (turn == Turn::every_other_pop && std::exchange(sources_turn_, !sources_turn_))) {
        return {};
    }
    std::vector<Overdue> taken;
    bool releases = false;
    while (taken.size() < count && !overdue_.empty()) {
        Overdue next = std::move(overdue_.back());
        overdue_.pop_back();
        lock.unlock();
        const SteadyTime until = withheld(next.name);
        const SteadyTime now = clock.now(); // after the call, which may state its own present
        lock.lock();
        if (served_.contains(next.name) || excused(next, until, now)) {
            continue;
        }
        next.withheld = until > now;
        if (next.withheld && now >= next_release_) {
            next_release_ = now + withhold_limit_;
            releases = true;
        }
        if (!next.withheld || releases) {
            taken.push_back(std::move(next));
        }
    }
    return taken;
}

void GroupWatch::note_claim(const ClaimResult& result, std::vector<Overdue> overdue) {
    constexpr std::size_t kSourceStartsPerOverdue = 7;
    const std::lock_guard lock(mutex_);
    for (const ClaimedPartition& batch : result.partitions) {
        if (!overdue.empty()) {
            owed_starts_ += kSourceStartsPerOverdue;
            continue;
        }
        owed_starts_ -= std::min(owed_starts_, batch.messages());
        if (!overdue_.empty()) {
            served_.insert(batch.partition);
        }
    }
    if (result.partitions.empty() && std::ranges::any_of(overdue, &Overdue::withheld)) {
        next_release_ = SteadyTime::min();
    }
    for (auto taken = overdue.rbegin(); taken != overdue.rend(); ++taken) {
        if (!std::ranges::contains(result.states, taken->name, &CandidateState::partition)) {
            overdue_.push_back(std::move(*taken));
        }
    }
}

bool GroupWatch::excused(const Overdue& partition, SteadyTime until, SteadyTime now) {
    if (until <= now - interval_) {
        return false;
    }
    // An overdue partition was already claimable at the previous audit.
    const auto entry =
        withheld_.try_emplace(partition.fingerprint, Withheld{now - interval_}).first;
    return now - std::max(entry->second.since, delivered_at_.load()) < withhold_limit_;
}

bool GroupWatch::record(AuditPage page) {
    std::unordered_map<std::int64_t, int> waited;
    for (const std::int64_t fingerprint : page.fingerprints) {
        waited[fingerprint] = waited_[fingerprint] + 1;
    }
    waited_ = std::move(waited);
    const auto audits = [&](std::size_t i) { return waited_.at(page.fingerprints.at(i)); };
    std::vector<std::size_t> order(page.claimable.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::stable_sort(order, {}, audits);
    std::vector<Overdue> overdue;
    for (const std::size_t i : order) {
        if (audits(i) > 1) {
            overdue.push_back({std::move(page.claimable[i]), page.fingerprints[i]});
        }
    }
    const bool page_done = std::exchange(page_seen_, !page_seen_);
    if (page_done) {
        query_.after = page.end;
    }
    if (source_distrusted()) {
        --distrusted_audits_;
    }
    if (source_delivers()) {
        ++quiet_audits_;
    }
    if (source_failed_recently()) {
        ++audits_since_failure_;
    }
    const std::lock_guard lock(mutex_);
    // In a large queue, a withheld partition returns only once per pass, and must keep its start.
    for (auto& [fingerprint, entry] : withheld_) {
        entry.seen |= waited_.contains(fingerprint);
    }
    if (page_done && !page.end.known()) {
        std::erase_if(withheld_, [](const auto& entry) { return !entry.second.seen; });
        for (auto& [fingerprint, entry] : withheld_) {
            entry.seen = false;
        }
    }
    overdue_ = std::move(overdue);
    served_.clear();
    return !overdue_.empty();
}

StarvationGuard::StarvationGuard(store::Database& database, Parking& parking, Workers& workers,
                                 Ticker& ticker, const Clock& clock, Nanoseconds limit,
                                 Nanoseconds withhold_limit, Warn warn)
    : database_(database), parking_(parking), workers_(workers), ticker_(ticker), clock_(clock),
      interval_(polling::audit_interval(limit)), withhold_limit_(withhold_limit),
      warn_(std::move(warn)) {}

std::shared_ptr<GroupWatch> StarvationGuard::watch(const std::string& tenant,
                                                   const std::string& queue,
                                                   const std::string& group) {
    if (interval_ == Nanoseconds::zero()) {
        return nullptr;
    }
    const auto key = queue_key(tenant, queue) + kKeySeparator + group;
    std::unique_lock lock(mutex_);
    auto& entry = watches_[key];
    if (!entry) {
        entry = std::make_shared<GroupWatch>(AuditQuery{tenant, queue, group}, interval_,
                                             withhold_limit_);
    }
    entry->polled_ = true;
    auto watch = entry;
    if (!std::exchange(auditing_, true)) {
        lock.unlock();
        spawn(audit_while_watched());
    }
    return watch;
}

Task<> StarvationGuard::audit_while_watched() {
    for (std::size_t per_statement = kGroupsPerStatement;;) {
        co_await sleep_until(ticker_, workers_, clock_.now() + interval_);
        Watches groups = polling_groups();
        if (groups.empty()) {
            co_return;
        }
        bool failed = false; // the next audit then compares with the last successful one
        while (!groups.empty()) {
            const auto audited = co_await audit(take_last(groups, per_statement));
            if (audited || std::exchange(failed, true)) {
                continue;
            }
            if (audited.error().code == Errc::timeout) { // the groups may all have large queues
                per_statement = std::max<std::size_t>(per_statement / 4, 1);
            }
            if (warn_ && audited.error().code != Errc::shutting_down) {
                warn_("the check for starved partitions failed reason=" +
                      json::quoted(audited.error().message));
            }
        }
        per_statement = std::min(per_statement + (failed ? 0 : 1), kGroupsPerStatement);
    }
}

StarvationGuard::Watches StarvationGuard::polling_groups() {
    const std::lock_guard lock(mutex_);
    const SteadyTime now = clock_.now();
    Watches polling;
    for (const auto& [key, watch] : watches_) {
        if (std::exchange(watch->polled_, false) || watch.use_count() > 1) {
            watch->audited_at_ = now;
            polling.push_back(watch);
        }
    }
    std::erase_if(watches_, [now](const auto& entry) {
        const GroupWatch& watch = *entry.second;
        return watch.audited_at_ < (watch.waited_.empty() ? now : now - kLongestPause);
    });
    auditing_ = !polling.empty();
    return polling;
}

Task<Result<void>> StarvationGuard::audit(Watches groups) {
    std::vector<AuditArguments> arguments;
    for (const auto& watch : groups) {
        const AuditQuery& query = watch->query_;
        arguments.push_back({query.tenant, query.queue, query.group, query.after});
    }
    QUEEN_TRY(auto rows, database_.run(kAudit(arguments)));
    std::vector<AuditPage> pages(groups.size()); // a deleted queue has no row
    for (AuditPage& row : rows) {
        pages.at(row.position - 1) = std::move(row);
    }
    for (std::size_t i = 0; i < groups.size(); ++i) {
        const AuditQuery& query = groups[i]->query_;
        if (groups[i]->record(std::move(pages[i]))) {
            parking_.wake_wildcards(queue_key(query.tenant, query.queue), query.group, 1);
        }
    }
    co_return Result<void>();
}

void StarvationGuard::served(GroupWatch& watch, const std::string& source, Cause cause) {
    if (cause == Cause::source_idle) {
        watch.distrusted_audits_ = kDistrustedAudits;
    }
    {
        const std::lock_guard lock(mutex_);
        auto& next_warning = next_warning_[source];
        if (!warn_ || clock_.now() < next_warning) {
            return;
        }
        next_warning = clock_.now() + interval_;
    }
    warn_(std::string("the broker served a partition that its candidate source had not offered: ") +
          describe(cause) + " plugin=" + json::quoted(source) + " queue=" +
          json::quoted(watch.query_.queue) + " group=" + json::quoted(watch.query_.group));
}

} // namespace queen::broker
