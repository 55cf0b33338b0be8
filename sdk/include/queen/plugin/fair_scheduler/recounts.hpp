// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/ready_keys.hpp>

namespace queen::plugin::fair_scheduler {

/// Which counts of running jobs may be too high. Jobs also end through other brokers, and only a
/// claim would show that, but a high count can keep its key from being claimed. A source that
/// shares time asks the database. One that ranks by the counts lets them fall.
class Recounts {
public:
    using Entry = RankedEntry;

    /// Whether the running jobs of an entry should be charged and checked when its turn comes.
    bool is_due(const Entry& entry, SteadyTime now) const {
        return entry.running.count() > 0 && now - entry.running.charged_at() >= kInterval &&
               doubted_.size() < Keys::kMaxRecounts;
    }
    void doubt(const Entry& entry) { doubted_.push_back(entry.id); }

    /// Asks the host for the doubted counts.
    /// @param first the first candidate, whose count comes with the claim. A limit may end the
    /// claim before it reaches any other.
    void ask(Keys* host, const ReadyKeys& keys, const Entry* first, SteadyTime now) {
        if (doubted_.empty() || host == nullptr || now < next_) {
            return;
        }
        next_ = now + kInterval;
        for (const Uuid& id : std::exchange(doubted_, {})) {
            if (Entry* entry = keys.find(id); entry != nullptr && entry != first) {
                entry->running.await_recount();
                host->recount(id);
            }
        }
    }

    /// See RunningJobs::trust().
    void trust(Entry& entry, Nanoseconds job, SteadyTime now) {
        forget(entry);
        if (entry.running.count() > 0) {
            entry.running.trust(job, now);
            trusted_.emplace(entry.running.trusted_until(), &entry);
        }
    }
    /// An entry whose count should fall by one, or null.
    Entry* distrusted(SteadyTime now) const {
        return !trusted_.empty() && trusted_.begin()->first < now ? trusted_.begin()->second
                                                                  : nullptr;
    }
    void forget(Entry& entry) { trusted_.erase({entry.running.trusted_until(), &entry}); }

private:
    static constexpr Nanoseconds kInterval = std::chrono::milliseconds(250); ///< a guess

    std::vector<Uuid> doubted_;
    SteadyTime next_{};
    std::set<std::pair<SteadyTime, Entry*>> trusted_; ///< by trusted_until()
};

} // namespace queen::plugin::fair_scheduler
