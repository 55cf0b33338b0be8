// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/candidates.hpp>

#include <algorithm>
#include <list>

namespace queen::plugin::detail {

inline double in_seconds(Nanoseconds time) {
    return std::chrono::duration<double>(time).count();
}

/// A moving average of the seconds that a job takes.
class UsualDuration {
public:
    double value_or(double fallback) const { return seconds_.value_or(fallback); }
    void observe(double seconds) {
        constexpr double kWeightOfLatest = 0.2; // a guess
        seconds_ = value_or(seconds) + kWeightOfLatest * (seconds - value_or(seconds));
    }

private:
    std::optional<double> seconds_;
};

/// The unfinished jobs that this broker has delivered from one partition, and the seconds that each
/// has been charged. A job is charged an estimate at first, and its duration in the end.
class JobLedger {
public:
    /// Acks state whole milliseconds, and no job may be free.
    static constexpr double kShortestJob = 0.001;

    struct Correction {
        double seconds = 0;           ///< to charge; negative for a refund
        std::optional<double> took{}; ///< the duration of a job that an ack has ended
    };

    bool empty() const { return batches_.empty(); }

    void open(std::uint64_t jobs, double estimate, SteadyTime now) {
        batches_.push_back({now, jobs, estimate});
        open_ += jobs;
    }

    /// Applies an ack. It concerns the oldest jobs, unless it says when they were delivered.
    Correction finish(const Running& ack, SteadyTime now) {
        Correction correction;
        for (auto jobs = ack.finished; jobs > 0 && !empty();) {
            const auto batch =
                ack.leased_for ? delivered_at(now - *ack.leased_for) : batches_.begin();
            correction.took = std::max(ack.duration ? in_seconds(*ack.duration) /
                                                          static_cast<double>(ack.finished)
                                                    : in_seconds(now - batch->at),
                                       kShortestJob);
            jobs -= close(batch, jobs, *correction.took, correction);
        }
        return correction;
    }

    /// Applies the database's count of the partition's running jobs. Those that it lacks have ended
    /// through another broker or an expiry, and cost the `usual` duration. The others are charged
    /// at least their time so far.
    Correction confirm(std::uint64_t running, double usual, SteadyTime now) {
        Correction correction;
        while (open_ > running) {
            close(batches_.begin(), open_ - running, usual, correction);
        }
        for (Batch& batch : batches_) {
            const double more = std::max(in_seconds(now - batch.at) - batch.charged, 0.0);
            batch.charged += more;
            correction.seconds += more * static_cast<double>(batch.jobs);
        }
        return correction;
    }

private:
    struct Batch {
        SteadyTime at;
        std::uint64_t jobs;
        double charged; ///< for each
    };
    using Place = std::list<Batch>::iterator;

    Place delivered_at(SteadyTime time) {
        return std::ranges::min_element(
            batches_, {}, [time](const Batch& batch) { return std::chrono::abs(batch.at - time); });
    }

    /// @return how many of `jobs` the batch had
    std::uint64_t close(Place batch, std::uint64_t jobs, double took, Correction& correction) {
        jobs = std::min(jobs, batch->jobs);
        correction.seconds += (took - batch->charged) * static_cast<double>(jobs);
        open_ -= jobs;
        if ((batch->jobs -= jobs) == 0) {
            batches_.erase(batch);
        }
        return jobs;
    }

    std::list<Batch> batches_; ///< the oldest first
    std::uint64_t open_ = 0;
};

} // namespace queen::plugin::detail
