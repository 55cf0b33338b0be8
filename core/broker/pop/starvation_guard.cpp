#include "broker/pop/starvation_guard.hpp"

#include "base/json.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace queen::broker {
namespace {

constexpr std::size_t kGroupsPerStatement = 64;
constexpr std::chrono::seconds kStoreWait{30};
/// For how many audits an idle source is checked after it has missed a partition.
constexpr int kDistrustedAudits = 10;

template <class Item>
std::vector<Item> take_last(std::vector<Item>& items, std::size_t count) {
    const auto first = items.end() - static_cast<std::ptrdiff_t>(std::min(count, items.size()));
    std::vector<Item> taken(std::make_move_iterator(first), std::make_move_iterator(items.end()));
    items.erase(first, items.end());
    return taken;
}

} // namespace

std::vector<std::string> GroupWatch::take_overdue(std::size_t count, bool source_idle) {
    const std::lock_guard lock(mutex_);
    if (overdue_.empty() || (!source_idle && std::exchange(sources_turn_, !sources_turn_))) {
        return {};
    }
    auto taken = take_last(overdue_, count);
    std::ranges::reverse(taken);
    return taken;
}

bool GroupWatch::record(AuditPage page) {
    std::unordered_map<std::int64_t, int> waited;
    for (const auto& row : page.claimable) {
        waited[row.fingerprint] = waited_[row.fingerprint] + 1;
    }
    waited_ = std::move(waited);
    const auto audits = [this](const AuditPage::Row& row) { return waited_.at(row.fingerprint); };
    std::ranges::stable_sort(page.claimable, {}, audits);
    std::vector<std::string> overdue;
    for (auto& row : page.claimable) {
        if (audits(row) > 1) {
            overdue.push_back(std::move(row.partition));
        }
    }
    if (std::exchange(page_seen_, !page_seen_)) {
        query_.after = page.end;
    }
    if (source_distrusted()) {
        --distrusted_audits_;
    }
    const std::lock_guard lock(mutex_);
    overdue_ = std::move(overdue);
    return !overdue_.empty();
}

StarvationGuard::StarvationGuard(Store& store, Parking& parking, Ticker& ticker, const Clock& clock,
                                 Nanoseconds limit, Warn warn)
    : store_(store), parking_(parking), ticker_(ticker), clock_(clock), interval_(limit / 2),
      warn_(std::move(warn)), groups_per_statement_(kGroupsPerStatement) {}

std::shared_ptr<GroupWatch> StarvationGuard::watch(const std::string& tenant,
                                                   const std::string& queue,
                                                   const std::string& group) {
    if (interval_ == Nanoseconds::zero()) {
        return nullptr;
    }
    const auto key = queue_key(tenant, queue) + kKeySeparator + group;
    const std::lock_guard lock(mutex_);
    auto found = watches_.find(key);
    if (found == watches_.end()) {
        found =
            watches_.emplace(key, std::make_shared<GroupWatch>(AuditQuery{tenant, queue, group}))
                .first;
    }
    found->second->polled_ = true;
    if (!scheduled_) {
        schedule();
    }
    return found->second;
}

void StarvationGuard::schedule() {
    scheduled_ = !watches_.empty();
    if (scheduled_) {
        ticker_.at(clock_.now() + interval_, [this] { begin_audit(); });
    }
}

void StarvationGuard::begin_audit() {
    Watches polling;
    {
        const std::lock_guard lock(mutex_);
        std::erase_if(watches_, [](const auto& entry) {
            return !entry.second->polled_ && entry.second.use_count() == 1;
        });
        for (const auto& [key, watch] : watches_) {
            watch->polled_ = false;
            polling.push_back(watch);
        }
    }
    if (!std::exchange(failed_, false)) {
        groups_per_statement_ = std::min(groups_per_statement_ + 1, kGroupsPerStatement);
    }
    audit(std::move(polling));
}

void StarvationGuard::audit(Watches remaining) {
    if (remaining.empty()) {
        const std::lock_guard lock(mutex_);
        schedule();
        return;
    }
    auto batch = take_last(remaining, groups_per_statement_);
    std::vector<AuditQuery> queries;
    for (const auto& watch : batch) {
        queries.push_back(watch->query_);
    }
    store_.audit(clock_.now() + kStoreWait, std::move(queries),
                 [this, batch = std::move(batch),
                  remaining = std::move(remaining)](Result<std::vector<AuditPage>> pages) mutable {
                     if (!pages) {
                         audit_failed(pages.error());
                     }
                     for (std::size_t i = 0; pages && i < batch.size(); ++i) {
                         const auto& query = batch[i]->query_;
                         if (batch[i]->record(std::move(pages->at(i)))) {
                             parking_.wake_wildcards(queue_key(query.tenant, query.queue),
                                                     query.group, 1);
                         }
                     }
                     audit(std::move(remaining));
                 });
}

/// The next audit compares with the last successful one.
void StarvationGuard::audit_failed(const Error& error) {
    if (std::exchange(failed_, true)) {
        return;
    }
    if (error.code == Errc::timeout) { // the groups may all belong to large queues
        groups_per_statement_ = std::max<std::size_t>(groups_per_statement_ / 4, 1);
    }
    if (warn_ && error.code != Errc::shutting_down) {
        warn_("the check for starved partitions failed reason=" + json::quoted(error.message));
    }
}

void StarvationGuard::served(GroupWatch& watch, const std::string& source, bool source_idle) {
    if (source_idle) {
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
          (source_idle ? "the source found nothing pending"
                       : "consumers are behind, or the source skips the partition") +
          " plugin=" + json::quoted(source) + " queue=" + json::quoted(watch.query_.queue) +
          " group=" + json::quoted(watch.query_.group));
}

} // namespace queen::broker
