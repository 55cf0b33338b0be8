// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/detail/ranked_index.hpp>

namespace queen::plugin::detail {

/// Accounts for how the partitions of a RankedIndex use the workers: their running jobs, the time
/// of those jobs, and the weights by which they share. Not thread-safe.
class RankedUsage : public RankedIndex {
public:
    using RankedIndex::RankedIndex;

    /// Whether jobs are running whose time would be lost with this object.
    bool is_timing_jobs() const { return charges_time_ && running_ > 0; }

    void count_running(const Running& running, SteadyTime now) {
        const auto found = by_id_.find(running.partition_id);
        if (found == by_id_.end()) {
            return;
        }
        Entry& entry = *found->second;
        const bool acked = running.finished > 0;
        if (acked || running.weight > 0) {
            entry.outdate_recount();
        } else if (std::exchange(entry.recount, Entry::Recount::none) == Entry::Recount::outdated) {
            return;
        }
        if (acked) {
            charge_finished(entry, running, now);
        } else {
            serve(entry, entry.ledger_level,
                  entry.ledger.confirm(running.jobs, job_cost(*entry.account), now).seconds);
            entry.charged_at = now;
        }
        if (running.weight > 0) {
            entry.running_limit = running.limit;
            if (ranking_.uses_key_weights()) {
                order_.set_weight(*entry.account, running.weight);
            }
        }
        const std::uint64_t jobs =
            acked ? entry.running - std::min(entry.running, running.finished) : running.jobs;
        if (acked || jobs <= entry.last_claimed) {
            entry.ended_at = now;
        }
        trust_running(entry, jobs, now);
        if (entry.running != jobs || entry.state == State::resting) {
            set_running(entry, jobs);
            detach(entry);
            attach_or_remove(entry, now); // which ranks it again
        }
    }

protected:
    /// Brings the weights, the slots and the counts up to date for a pop.
    void prepare(const Take& take, SteadyTime now) {
        if (take.keys != nullptr && ranking_.uses_key_weights()) {
            read_weights(*take.keys, take.weights_version);
        }
        can_recount_ = take.keys != nullptr && take.unordered;
        // Leases include prefetched jobs, and reports include workers that were just lost.
        slots_ = std::min(take.slots > 0 ? take.slots : UINT64_MAX, running_ + take.batch);
        lower_old_counts(now);
    }

    /// The expected cost of a job, judged by the shares of similar weight.
    double usual_cost(const Account& account) const {
        // In seconds. A high guess would keep a key waiting if its first ack went to another
        // broker.
        constexpr double kFirstGuess = 0.005;
        const double usual = duration_.value_or(kFirstGuess);
        const auto similar = duration_by_class_.find(account.weight_class);
        return !charges_time_                        ? 1
               : similar == duration_by_class_.end() ? usual
                                                     : similar->second.value_or(usual);
    }
    /// The same, judged by the share's own jobs if one has finished.
    double job_cost(const Account& account) const {
        return charges_time_ ? account.duration.value_or(usual_cost(account)) : 1;
    }

    /// What a share may receive while each of the others has a turn. A heavier share that is this
    /// far ahead has to wait, which behind a crowd would be for long. The usual job is then too low
    /// a guess, because keys with short jobs finish most of them.
    double turn_cost() const {
        constexpr std::uint64_t kCrowd = 16; // both are guesses
        constexpr double kMargin = 3;
        const double usual = usual_cost(*order_.least());
        if (!order_.has_classes() || ready_partitions_ < kCrowd) {
            return usual;
        }
        return kMargin * std::max(usual, charges_time_ ? first_duration_.value_or(0) : 0);
    }

    void serve(const Entry& entry, int level, double cost) {
        if (cost != 0) {
            order_.serve(*entry.account, level, cost);
        }
    }

    void set_running(Entry& entry, std::uint64_t jobs) {
        running_ += jobs - std::exchange(entry.running, jobs);
    }

    /// Whether a key whose jobs are of unknown length has its share of the slots.
    bool has_its_slots(const Entry& entry) const {
        constexpr double kRounding = 1e-9;
        return charges_time_ && can_recount_ && !entry.account->duration.known() &&
               static_cast<double>(entry.running + entry.reserved) + kRounding >=
                   static_cast<double>(slots_) * order_.part_of(*entry.account);
    }

    bool is_charge_due(const Entry& entry, SteadyTime now) const {
        return charges_time_ && can_recount_ && entry.running > 0 &&
               now - entry.charged_at >= kRecountInterval && doubted_.size() < Keys::kMaxRecounts;
    }
    /// Charges the running jobs of an entry whose turn has come. They may have ended through
    /// another broker, so a count that keeps the entry from a claim is checked in the database.
    void charge_running(Entry& entry, SteadyTime now) {
        entry.charged_at = now;
        const double seconds = entry.ledger.charge_until(now);
        serve(entry, entry.ledger_level, seconds);
        if (seconds > 0 || has_its_slots(entry)) {
            doubted_.push_back(entry.id);
        }
    }

    /// Asks the host for the counts that charge_running() has relied on.
    /// @param first the first candidate, whose count comes with the claim. A limit may end the
    /// claim before it reaches any other.
    void ask_for_recounts(const Take& take, const Entry* first, SteadyTime now) {
        if (doubted_.empty() || take.keys == nullptr || now < next_recount_) {
            return;
        }
        next_recount_ = now + kRecountInterval;
        for (const Uuid& id : std::exchange(doubted_, {})) {
            const auto found = by_id_.find(id);
            if (found != by_id_.end() && found->second != first) {
                found->second->recount = Entry::Recount::asked;
                take.keys->recount(id);
            }
        }
    }

private:
    static constexpr Nanoseconds kRecountInterval = std::chrono::milliseconds(250); ///< a guess

    void read_weights(const Keys& keys, std::uint64_t version) {
        const auto read = [&](const Entry& entry) {
            order_.set_weight(*entry.account, std::max(keys.weight_of(entry.name), 1U));
        };
        if (std::exchange(weights_version_, version) != version) {
            for (const auto& [name, entry] : entries_) {
                read(*entry);
            }
        }
        for (const Entry* entry : std::exchange(unweighted_, {})) {
            read(*entry);
        }
    }

    void charge_finished(Entry& entry, const Running& ack, SteadyTime now) {
        const auto correction = entry.ledger.finish(ack, now);
        serve(entry, entry.ledger_level, correction.seconds);
        if (correction.took) {
            if (!entry.account->duration.known()) {
                first_duration_.observe(*correction.took);
            }
            duration_.observe(*correction.took);
            duration_by_class_[entry.account->weight_class].observe(*correction.took);
            entry.account->duration.observe(*correction.took);
        }
        entry.last_duration = last_duration_ = ack.leased_for.value_or(
            ack.duration.value_or(Nanoseconds{0}) / static_cast<Nanoseconds::rep>(ack.finished));
    }

    /// Jobs also end through other brokers, and only a claim would show that. A count that keeps
    /// its partition from being claimed therefore falls by one after the time of a job, and ever
    /// more slowly while its jobs are not seen to end.
    void trust_running(Entry& entry, std::uint64_t jobs, SteadyTime now) {
        trusted_.erase({entry.running_trusted_until, &entry});
        const auto duration =
            entry.last_duration.count() > 0 ? entry.last_duration : last_duration_;
        if (jobs > 0 && ranking_.evens_running_jobs()) {
            entry.running_trusted_until =
                now + std::max<Nanoseconds>(duration, now - entry.ended_at);
            trusted_.emplace(entry.running_trusted_until, &entry);
        }
    }

    void lower_old_counts(SteadyTime now) {
        for (int i = 0; i < kMaxUnblocked && !trusted_.empty() && trusted_.begin()->first < now;
             ++i) {
            Entry& entry = *trusted_.begin()->second;
            detach(entry);
            set_running(entry, entry.running - 1);
            trust_running(entry, entry.running, now);
            attach_or_remove(entry, now);
        }
    }

    UsualDuration duration_;
    UsualDuration first_duration_{100}; ///< of the first job of each share
    std::map<std::size_t, UsualDuration> duration_by_class_;
    Nanoseconds last_duration_ = std::chrono::seconds(1); ///< of any job; a guess before the first
    std::vector<Uuid> doubted_;
    SteadyTime next_recount_{};
    std::uint64_t slots_ = 0;
    bool can_recount_ = false;
};

} // namespace queen::plugin::detail
