// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/job_ledger.hpp>

#include <utility>

namespace queen::plugin::fair_scheduler {

/// The jobs of one key that are running: how many, what they have been charged, and how far that
/// count can be trusted. Only Usage calls the methods that change the count, because it keeps the
/// sums.
class RunningJobs {
public:
    RunningJobs() = default;
    explicit RunningJobs(SteadyTime now) : ended_at_(now) {}

    std::uint64_t count() const { return count_; }
    /// How many more the key's limit allows.
    std::uint64_t room() const {
        return limit_ == 0 ? UINT64_MAX : limit_ - std::min<std::uint64_t>(limit_, count_);
    }
    /// @param limit 0 if none is known
    void set_limit(std::uint32_t limit) { limit_ = limit; }
    /// Of a job, by the latest ack; 0 if none is known.
    Nanoseconds last_duration() const { return last_duration_; }

    void start(const Verdict& verdict) {
        last_claimed_ = verdict.frames;
        count_ += verdict.shared() ? verdict.frames : 0;
    }
    JobLedger::Correction finish(const Running& ack, SteadyTime now) {
        const auto correction = ledger_.finish(ack, now);
        drop(ack.finished - correction.counted);
        ended_at_ = now;
        last_duration_ = ack.leased_for.value_or(ack.duration.value_or(Nanoseconds{0}) /
                                                 static_cast<Nanoseconds::rep>(ack.finished));
        return correction;
    }
    /// Applies the database's count. @return the seconds to charge
    double confirm(std::uint64_t jobs, double usual_cost, SteadyTime now) {
        ended_at_ = jobs <= last_claimed_ ? now : ended_at_;
        count_ = jobs;
        charged_at_ = now;
        return ledger_.confirm(jobs, usual_cost, now).seconds;
    }
    /// Takes jobs to have ended, although nothing has reported that.
    void drop(std::uint64_t jobs) { count_ -= std::min(count_, jobs); }

    // Their time, if the source shares time. See JobLedger.
    bool are_timed() const { return !ledger_.empty(); }
    /// The level of the FairQueue at which they were charged.
    int level() const { return level_; }
    SteadyTime charged_at() const { return charged_at_; }
    void start_timing(std::uint64_t jobs, double cost, int level, SteadyTime now) {
        ledger_.open(jobs, cost, now);
        level_ = level;
    }
    double charge_until(SteadyTime now) {
        charged_at_ = now;
        return ledger_.charge_until(now);
    }
    double reprice(double estimate, SteadyTime now) { return ledger_.reprice(estimate, now); }
    void waive_until(SteadyTime now) { ledger_.waive_until(now); }
    std::uint64_t younger_than(double seconds, SteadyTime now) const {
        return ledger_.younger_than(seconds, now);
    }

    // See Recounts.
    void await_recount() { recount_ = Recount::asked; }
    /// @return false for the result of a recount that a claim or an ack has overtaken
    bool accept(const Running& report) {
        if (report.finished > 0 || report.weight > 0) {
            recount_ = recount_ == Recount::asked ? Recount::outdated : recount_;
            return true;
        }
        return std::exchange(recount_, Recount::none) != Recount::outdated;
    }
    SteadyTime trusted_until() const { return trusted_until_; }
    /// Trusts the count for the time of a job, and ever longer while no job is seen to end.
    void trust(Nanoseconds job, SteadyTime now) {
        trusted_until_ = now + std::max<Nanoseconds>(job, now - ended_at_);
    }

private:
    enum class Recount { none, asked, outdated };

    std::uint64_t count_ = 0;
    std::uint64_t last_claimed_ = 0; ///< the jobs of the latest claim
    std::uint32_t limit_ = 0;
    int level_ = 0;
    JobLedger ledger_;
    Nanoseconds last_duration_{0};
    SteadyTime ended_at_; ///< when a job was last seen to end, or the key was added
    SteadyTime charged_at_;
    SteadyTime trusted_until_;
    Recount recount_ = Recount::none;
};

} // namespace queen::plugin::fair_scheduler
