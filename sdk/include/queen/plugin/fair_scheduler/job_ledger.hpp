// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/candidates.hpp>

#include <algorithm>
#include <list>

namespace queen::plugin::fair_scheduler {

inline double in_seconds(Nanoseconds time) {
    return std::chrono::duration<double>(time).count();
}

/// A moving average of the seconds that a job takes.
class UsualDuration {
public:
    UsualDuration() = default;
    explicit UsualDuration(int memory) : memory_(memory) {}

    double value_or(double fallback) const { return known() ? seconds_ : fallback; }
    bool known() const { return jobs_ > 0; }
    void observe(double seconds) {
        jobs_ = std::min(jobs_ + 1, memory_);
        seconds_ += (seconds - seconds_) / static_cast<double>(jobs_);
    }

private:
    double seconds_ = 0;
    int jobs_ = 0;
    int memory_ = 5; ///< about how many of the latest jobs count; a guess
};

/// The unfinished jobs that this broker has delivered from one partition, and the seconds that each
/// has been charged. A job is charged an estimate at first, and its duration in the end.
class JobLedger {
public:
    /// Acks state whole milliseconds, and no job may be free.
    static constexpr double kShortestJob = 0.001;
    /// A shorter job soon returns its slot, and its ack soon corrects its price. A guess.
    static constexpr double kShortJob = 0.25;

    struct Correction {
        double seconds = 0;           ///< to charge; negative for a refund
        std::optional<double> took{}; ///< the duration of a job that an ack has ended
        std::uint64_t counted = 0;    ///< jobs of the ack that a count has already left out
    };

    bool empty() const { return batches_.empty(); }

    void open(std::uint64_t jobs, double estimate, SteadyTime now) {
        batches_.push_back({now, jobs, estimate});
        open_ += jobs;
    }

    /// Applies an ack. It concerns the oldest jobs, unless it says when they were delivered.
    Correction finish(const Running& ack, SteadyTime now) {
        Correction correction{.counted = reopen(ack, now)};
        for (auto jobs = ack.finished; jobs > 0 && !empty();) {
            const auto batch =
                ack.leased_for ? delivered_at(now - *ack.leased_for) : batches_.begin();
            correction.took = std::max(ack.duration ? in_seconds(*ack.duration) /
                                                          static_cast<double>(ack.finished)
                                                    : in_seconds(now - batch->at),
                                       kShortestJob);
            jobs -= close(batch, jobs, *correction.took, correction);
        }
        if (ack.unstarted()) {
            correction.took.reset();
        }
        return correction;
    }

    /// Applies the database's count of the partition's running jobs. Those that it lacks have ended
    /// through another broker or an expiry. They cost the `usual` duration, unless they were seen
    /// to run for longer.
    Correction confirm(std::uint64_t running, double usual, SteadyTime now) {
        constexpr std::chrono::seconds kLongestPrefetch{1}; // of the libraries
        Correction correction;
        while (open_ > running) {
            const double seen = in_seconds(confirmed_at_ - batches_.front().at - kLongestPrefetch);
            Batch batch = batches_.front();
            batch.jobs =
                close(batches_.begin(), open_ - running, std::max(usual, seen), correction);
            batch.charged = std::max(std::max(usual, seen) - batch.waived, 0.0);
            if (in_seconds(now - batch.at) >= kShortJob) {
                missing_ = batch;
                missed_at_ = now;
            }
        }
        confirmed_at_ = now;
        correction.seconds += charge_until(now);
        return correction;
    }

    /// How many jobs were delivered less than this many seconds ago.
    std::uint64_t younger_than(double seconds, SteadyTime now) const {
        std::uint64_t jobs = 0;
        for (auto at = batches_.rbegin();
             at != batches_.rend() && in_seconds(now - at->at) < seconds; ++at) {
            jobs += at->jobs;
        }
        return jobs;
    }

    /// Replaces the estimate of each job, unless both are short. @return the added seconds
    double reprice(double estimate, SteadyTime now) {
        double seconds = 0;
        for (Batch& batch : batches_) {
            if (std::max(estimate, batch.charged) < kShortJob) {
                continue;
            }
            const double so_far =
                std::min(batch.charged, in_seconds(now - batch.at) - batch.waived);
            const double price = std::max(estimate - batch.waived, so_far);
            seconds +=
                (price - std::exchange(batch.charged, price)) * static_cast<double>(batch.jobs);
        }
        return seconds;
    }

    /// Makes the time free that the jobs have run so far without being charged.
    void waive_until(SteadyTime now) {
        for (Batch& batch : batches_) {
            batch.waived += batch.uncharged(now);
        }
    }

    /// Charges each job at least its time so far. @return the added seconds
    double charge_until(SteadyTime now) {
        double seconds = 0;
        for (Batch& batch : batches_) {
            const double more = batch.uncharged(now);
            batch.charged += more;
            seconds += more * static_cast<double>(batch.jobs);
        }
        return seconds;
    }

private:
    struct Batch {
        SteadyTime at;
        std::uint64_t jobs;
        double charged; ///< for each
        double waived = 0;

        double uncharged(SteadyTime now) const {
            return std::max(in_seconds(now - at) - waived - charged, 0.0);
        }
    };
    using Place = std::list<Batch>::iterator;

    /// A count can overtake the report of the ack that it reflects. That ack must not end newer
    /// jobs instead, so its own jobs are opened again. @return their number
    std::uint64_t reopen(const Running& ack, SteadyTime now) {
        constexpr std::chrono::milliseconds kMoment{50}; // a guess
        if (missing_.jobs == 0 || !ack.leased_for || now - missed_at_ > kMoment ||
            std::chrono::abs(now - *ack.leased_for - missing_.at) > kMoment ||
            (!empty() && batches_.front().at == missing_.at)) {
            return 0;
        }
        Batch& batch = batches_.emplace_front(missing_);
        batch.jobs = std::min(batch.jobs, ack.finished);
        missing_.jobs -= batch.jobs;
        open_ += batch.jobs;
        return batch.jobs;
    }

    Place delivered_at(SteadyTime time) {
        return std::ranges::min_element(
            batches_, {}, [time](const Batch& batch) { return std::chrono::abs(batch.at - time); });
    }

    /// @return how many of `jobs` the batch had
    std::uint64_t close(Place batch, std::uint64_t jobs, double took, Correction& correction) {
        jobs = std::min(jobs, batch->jobs);
        correction.seconds +=
            (std::max(took - batch->waived, 0.0) - batch->charged) * static_cast<double>(jobs);
        open_ -= jobs;
        if ((batch->jobs -= jobs) == 0) {
            batches_.erase(batch);
        }
        return jobs;
    }

    std::list<Batch> batches_; ///< the oldest first
    std::uint64_t open_ = 0;
    SteadyTime confirmed_at_{};
    Batch missing_{{}, 0, 0, 0}; ///< the last long jobs that a count has lacked
    SteadyTime missed_at_{};
};

} // namespace queen::plugin::fair_scheduler
