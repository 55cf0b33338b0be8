// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/fair_queue.hpp>

#include <map>
#include <vector>

namespace queen::plugin::fair_scheduler {

/// The items that are reserved for particular consumers. A consumer makes no call during a long
/// poll, so inactivity does not show that it has left. It counts as absent only if it is woken for
/// an item and does not poll before its deadline.
///
/// Invariant: `by_deadline_` holds exactly the consumers in `awaited_`.
template <class Item>
class Reservations {
public:
    struct Consumer {
        std::string_view name{};
        SteadyTime deadline{};
        SteadyTime woken_at{};
        std::set<Item*, ByKey> queued{};

        auto key() const { return std::tie(deadline, name); }
    };

    explicit Reservations(Nanoseconds timeout) : timeout_(timeout) {}

    bool empty() const { return items_ == 0; }
    SteadyTime next_deadline() const {
        return by_deadline_.empty() ? SteadyTime::max() : (*by_deadline_.begin())->deadline;
    }

    /// The item's key must not change until erase().
    /// @return null if the consumer is absent
    Consumer* insert(const std::string& name, Item& item, SteadyTime now) {
        if (absent_.contains(name)) {
            return nullptr;
        }
        const auto [at, added] = awaited_.try_emplace(name);
        Consumer& consumer = at->second;
        if (added) {
            consumer.name = at->first;
            consumer.deadline = now + timeout_;
            by_deadline_.insert(&consumer);
            wake(consumer, now);
        }
        consumer.queued.insert(&item);
        ++items_;
        return &consumer;
    }
    /// The consumer keeps its deadline, because an item is erased and inserted for every push.
    void erase(Consumer& consumer, Item& item) { items_ -= consumer.queued.erase(&item); }

    /// The consumer's first item, or null.
    Item* front(std::string_view name) const {
        const auto at = awaited_.find(name);
        return at == awaited_.end() || at->second.queued.empty() ? nullptr
                                                                 : *at->second.queued.begin();
    }

    /// Records a poll: the consumer is no longer absent, and its timeout restarts.
    void polled(std::string_view name, SteadyTime now) {
        if (const auto at = absent_.find(name); at != absent_.end()) {
            absent_.erase(at);
        }
        if (const auto at = awaited_.find(name); at != awaited_.end()) {
            std::erase(wakes_, name);
            by_deadline_.erase(&at->second);
            if (at->second.queued.empty()) {
                awaited_.erase(at);
                return;
            }
            at->second.deadline = now + timeout_;
            by_deadline_.insert(&at->second);
        }
    }

    /// An item of a consumer that has missed its deadline and is now absent, or null.
    Item* expired(SteadyTime now) {
        while (next_deadline() <= now) {
            Consumer& consumer = **by_deadline_.begin();
            if (absent_.size() > kMaxAbsent) {
                absent_.erase(absent_.begin());
            }
            absent_.emplace(consumer.name);
            if (!consumer.queued.empty()) {
                return *consumer.queued.begin();
            }
            by_deadline_.erase(by_deadline_.begin());
            awaited_.erase(awaited_.find(consumer.name));
        }
        return nullptr;
    }

    /// Returns the first item of a consumer that has several, if `late` accepts that item. Returns
    /// null if there is none.
    Item* surplus(const auto& late) const {
        int left = kMaxVisited;
        for (auto at = by_deadline_.begin(); at != by_deadline_.end() && left-- > 0; ++at) {
            if (const auto& queued = (*at)->queued; queued.size() > 1 && late(**queued.begin())) {
                return *queued.begin();
            }
        }
        return nullptr;
    }

    /// Wakes another pop of this consumer if items remain.
    void wake_again(std::string_view name, SteadyTime now) {
        if (const auto at = awaited_.find(name);
            at != awaited_.end() && !at->second.queued.empty()) {
            wake(at->second, now);
        }
    }
    /// Wakes consumers again if their items are still waiting, for example after a failed claim.
    void remind(SteadyTime now) {
        int left = kMaxVisited;
        for (auto at = by_deadline_.begin(); at != by_deadline_.end() && left-- > 0; ++at) {
            if ((*at)->woken_at + kReminderInterval <= now) {
                wake(**at, now);
            }
        }
    }
    /// The consumers to wake, once the caller has released its locks.
    std::vector<std::string> take_wakes() { return std::exchange(wakes_, {}); }

private:
    // All three are guesses.
    static constexpr std::size_t kMaxAbsent = 1024; ///< an evicted consumer costs another timeout
    static constexpr int kMaxVisited = 64;
    static constexpr Nanoseconds kReminderInterval = std::chrono::milliseconds(100);

    void wake(Consumer& consumer, SteadyTime now) {
        consumer.woken_at = now;
        if (wakes_.empty() || wakes_.back() != consumer.name) {
            wakes_.emplace_back(consumer.name);
        }
    }

    const Nanoseconds timeout_;
    std::map<std::string, Consumer, std::less<>> awaited_;
    std::set<Consumer*, ByKey> by_deadline_;
    std::set<std::string, std::less<>> absent_;
    std::vector<std::string> wakes_;
    std::size_t items_ = 0;
};

} // namespace queen::plugin::fair_scheduler
