// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/ranked_entry.hpp>

#include <memory>

namespace queen::plugin::fair_scheduler {

/// Which keys are ready. It owns the entries of one scope, and is alone in setting their state.
///
///     mark, reseed -> ready -> detached for a claim -> resting while its jobs run, or else removed
///                       ^         |
///                       +----- blocked by a lease, a delay, a window or not_before()
///
/// Invariant: an entry is detached before its backlog or its times change.
class ReadyKeys {
public:
    using Entry = RankedEntry;
    using State = Entry::State;

    const auto& by_name() const { return entries_; }
    Entry* find(std::string_view name) const {
        const auto found = entries_.find(name);
        return found == entries_.end() ? nullptr : found->second.get();
    }
    Entry* find(const Uuid& id) const {
        const auto found = by_id_.find(id);
        return found == by_id_.end() ? nullptr : found->second;
    }

    Entry& add(std::string_view name, SteadyTime now) {
        auto entry = std::make_unique<Entry>();
        entry->name = name;
        entry->ready = ReadyTime(now);
        entry->running = RunningJobs(now);
        entry->sequence = ++added_;
        const std::string_view key = entry->name;
        return *entries_.emplace(key, std::move(entry)).first->second;
    }
    /// A partition that is deleted and created again has a new id.
    void identify(Entry& entry, const Uuid& id) {
        if (id.known() && id != entry.id) {
            by_id_.erase(entry.id);
            entry.id = id;
            by_id_[id] = &entry;
        }
    }
    void remove(Entry& entry) {
        detach(entry);
        by_id_.erase(entry.id);
        entries_.erase(entries_.find(entry.name));
    }

    /// @return whether the entries have to be attached again
    bool configure(const QueueConfig& config) {
        const auto before = std::tuple(config_.delay, config_.window, priority_);
        priority_ = config.priority.value_or(priority_);
        if (config.read_at >= config_.read_at) {
            config_ = config;
        }
        return before != std::tuple(config_.delay, config_.window, priority_);
    }
    std::int32_t queue_priority() const { return priority_; }
    /// When the entry's oldest message could first be delivered.
    SteadyTime waiting_since(const Entry& entry) const {
        return std::max(entry.backlog.oldest + config_.delay, entry.not_before);
    }

    /// Makes a detached entry ready or blocked. @return whether it is ready
    bool attach(Entry& entry, SteadyTime now) {
        if (config_.delay.count() > 0 && entry.backlog.messages > 0 && !entry.leased &&
            !entry.unverified) {
            entry.ready.no_earlier_than(entry.backlog.oldest + config_.delay);
        }
        if (config_.window.count() > 0) {
            entry.ready.no_earlier_than(entry.marked_at + config_.window);
        }
        if (entry.due() > now) {
            entry.state = State::blocked;
            blocked_.insert(&entry);
            return false;
        }
        entry.state = State::ready;
        ++partitions_;
        messages_ += entry.backlog.messages;
        return true;
    }
    void rest(Entry& entry) {
        entry.state = State::resting;
        resting_.insert(resting_.end(), &entry);
    }
    void detach(Entry& entry) {
        if (entry.state == State::ready) {
            --partitions_;
            messages_ -= entry.backlog.messages;
        } else if (entry.state == State::blocked) {
            blocked_.erase(&entry);
        } else if (entry.state == State::resting) {
            resting_.erase(&entry);
        }
        entry.state = State::detached;
    }

    // Of the ready entries.
    std::uint64_t partitions() const { return partitions_; }
    std::uint64_t messages() const { return messages_; }

    SteadyTime next_due() const {
        return blocked_.empty() ? SteadyTime::max() : (*blocked_.begin())->due();
    }
    /// A blocked entry whose time has come, or null.
    Entry* due(SteadyTime now) const { return next_due() <= now ? *blocked_.begin() : nullptr; }
    /// The oldest resting entry if there are too many, because all their acks may go to other
    /// brokers.
    Entry* surplus_resting() const {
        constexpr std::size_t kMaxResting = 10'000; // a guess
        return resting_.size() > kMaxResting ? *resting_.begin() : nullptr;
    }

    /// The shareable entries of which pops have reserved all that is known, but which may have
    /// more.
    const std::set<Entry*>& joinable() const { return joinable_; }
    void add_joinable(Entry& entry) { joinable_.insert(&entry); }
    void remove_joinable(Entry& entry) { joinable_.erase(&entry); }

private:
    QueueConfig config_;
    std::int32_t priority_ = 0;
    std::unordered_map<std::string_view, std::unique_ptr<Entry>> entries_;
    std::unordered_map<Uuid, Entry*> by_id_;
    std::set<Entry*, ByReadyTime> blocked_, resting_;
    std::set<Entry*> joinable_;
    std::uint64_t partitions_ = 0, messages_ = 0;
    std::uint64_t added_ = 0;
};

} // namespace queen::plugin::fair_scheduler
