// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/ranked_entry.hpp>

namespace queen::plugin::fair_scheduler {

/// What each share has used: the slots that the jobs of its keys hold, and what those jobs cost.
/// The caller charges the returned costs to the key's share.
class Usage {
public:
    using Entry = RankedEntry;
    using Account = Entry::Account;

    /// Whether a job costs its seconds. Otherwise each costs 1.
    bool charges_time() const { return charges_time_; }
    void set_charges_time(bool charges) { charges_time_ = charges; }
    /// Whether jobs are running whose time would be lost with this object.
    bool is_timing_jobs() const { return charges_time_ && running_ > 0; }

    /// Learns the slots at the start of a pop.
    void prepare(const Take& take) {
        can_recount_ = take.keys != nullptr && take.unordered;
        // Leases include prefetched jobs, and reports include workers that were just lost.
        slots_ = std::min(take.slots > 0 ? take.slots : UINT64_MAX, running_ + take.batch);
        surplus_ = running_ + take.batch - slots_;
        young_.clear();
    }
    /// Whether it follows the running jobs, which needs the host's counts.
    bool counts_slots() const { return charges_time_ && can_recount_; }

    /// Whether another job would take a share beyond its `part` of the slots, for long. While the
    /// length of its jobs is unknown, all that are leased count.
    bool has_its_slots(const Account& share, double part, SteadyTime now) const {
        constexpr double kPrefetched = 0.1; // seconds for each slot, by the libraries
        if (!counts_slots() || has_short_jobs(share)) {
            return false;
        }
        if (!share.duration.known()) {
            return reaches(share.jobs.running + share.jobs.reserved, part);
        }
        if (runs_batches(now)) {
            return false;
        }
        const auto prefetched = static_cast<std::uint64_t>(
            static_cast<double>(slots_) * kPrefetched / share.duration.value_or(1));
        return reaches(std::max(least_held(share, now), prefetched) - prefetched, part);
    }
    /// Whether a share may be below its `part` of the slots, or would soon return another.
    bool may_lack_slots(const Account& share, double part, SteadyTime now) const {
        return has_short_jobs(share) || !reaches(least_held(share, now), part);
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
    double turn_cost(const Account& first, bool in_crowd) const {
        constexpr double kMargin = 3; // a guess
        const double usual = usual_cost(first);
        return in_crowd ? kMargin * std::max(usual, charges_time_ ? first_duration_.value_or(0) : 0)
                        : usual;
    }

    /// Takes jobs to have ended, although nothing has reported that.
    void drop(Entry& entry, std::uint64_t jobs) {
        const std::uint64_t before = entry.running.count();
        entry.running.drop(jobs);
        update_sums(entry, before);
    }

    /// Records the jobs of a claim, each of which has been charged `cost` at `level`.
    void start(Entry& entry, const Verdict& verdict, double cost, int level, SteadyTime now) {
        const std::uint64_t before = entry.running.count();
        entry.running.start(verdict);
        update_sums(entry, before);
        if (charges_time_ && (entry.leased || verdict.shared())) {
            entry.running.start_timing(verdict.frames, cost, level, now);
        }
    }

    /// Applies an ack, or the database's count. @return the cost to add
    double count(Entry& entry, const Running& report, SteadyTime now) {
        const std::uint64_t before = entry.running.count();
        const double cost = report.finished > 0
                                ? finish(entry, report, now)
                                : entry.running.confirm(report.jobs, job_cost(*entry.account), now);
        update_sums(entry, before);
        return cost;
    }

    /// How long the key's latest job took, or else that of any key.
    Nanoseconds last_duration(const Entry& entry) const {
        const Nanoseconds own = entry.running.last_duration();
        return own.count() > 0 ? own : last_duration_;
    }
    /// The seconds that the key's next job will probably take.
    double expected_seconds(const Entry& entry) const {
        return charges_time_ ? job_cost(*entry.account) : in_seconds(last_duration(entry));
    }

private:
    void update_sums(Entry& entry, std::uint64_t before) {
        const std::uint64_t after = entry.running.count();
        auto& share = entry.account->jobs;
        running_ += after - before;
        share.running += after - before;
        if (before == 0 && after > 0) {
            share.holders.emplace(entry.sequence, &entry);
        } else if (before > 0 && after == 0) {
            share.holders.erase(entry.sequence);
        }
    }

    static bool has_short_jobs(const Account& share) {
        return share.duration.value_or(JobLedger::kShortJob) < JobLedger::kShortJob;
    }
    /// Late acks and the prefetching of long jobs cannot explain this many, so a slot runs several.
    /// A bound would then mix the keys in each batch, whose jobs all report the same duration.
    bool runs_batches(SteadyTime now) const {
        constexpr std::chrono::seconds kPrefetchMemory{5}; // a guess
        return 2 * surplus_ > 3 * slots_ && short_job_at_ < now - kPrefetchMemory;
    }
    bool reaches(std::uint64_t jobs, double part) const {
        constexpr double kRounding = 1e-9;
        return static_cast<double>(jobs) + kRounding >= static_cast<double>(slots_) * part;
    }
    /// A pop can overtake its worker's acks. If it asks for more jobs than there are free slots,
    /// that many leased jobs may have ended, but hardly one within half of its usual time.
    std::uint64_t least_held(const Account& share, SteadyTime now) const {
        const std::uint64_t running = share.jobs.running;
        if (surplus_ == 0 || running == 0) {
            return running + share.jobs.reserved;
        }
        return share.jobs.reserved +
               std::clamp(young_jobs(share, now), running - std::min(running, surplus_), running);
    }
    std::uint64_t young_jobs(const Account& share, SteadyTime now) const {
        const auto [young, added] = young_.try_emplace(&share, 0);
        if (added) {
            for (const auto& [sequence, entry] : share.jobs.holders) {
                young->second += entry->running.younger_than(share.duration.value_or(0) / 2, now);
            }
        }
        return young->second;
    }

    double finish(Entry& entry, const Running& ack, SteadyTime now) {
        auto correction = entry.running.finish(ack, now);
        if (correction.took) {
            if (!entry.account->duration.known()) {
                first_duration_.observe(*correction.took);
                // Its other jobs were priced like those of other keys.
                correction.seconds += entry.running.reprice(*correction.took, now);
            }
            if (*correction.took < JobLedger::kShortJob) {
                short_job_at_ = now;
            }
            duration_.observe(*correction.took);
            duration_by_class_[entry.account->weight_class].observe(*correction.took);
            entry.account->duration.observe(*correction.took);
        }
        last_duration_ = entry.running.last_duration();
        return correction.seconds;
    }

    UsualDuration duration_;
    UsualDuration first_duration_{100}; ///< of the first job of each share
    std::map<std::size_t, UsualDuration> duration_by_class_;
    Nanoseconds last_duration_ = std::chrono::seconds(1); ///< a guess before the first
    std::uint64_t running_ = 0;                           ///< of all entries
    SteadyTime short_job_at_ = SteadyTime::min();         ///< when the latest one ended
    std::uint64_t slots_ = 0;
    std::uint64_t surplus_ = 0; ///< with the pop, the jobs that find no slot
    /// Counted once for each pop, because a share can have thousands of keys.
    mutable std::map<const Account*, std::uint64_t> young_;
    bool charges_time_ = false;
    bool can_recount_ = false;
};

} // namespace queen::plugin::fair_scheduler
