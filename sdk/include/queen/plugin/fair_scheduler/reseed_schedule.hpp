// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/candidates.hpp>

#include <algorithm>

namespace queen::plugin::fair_scheduler {

/// Decides when one scope is scanned, and how much of it. One scan runs at a time.
class ReseedSchedule {
public:
    ReseedSchedule(Nanoseconds interval, SteadyTime now)
        : interval_(interval), created_(now), started_(now), due_(now) {}

    /// Whether a full scan has completed.
    bool loaded() const { return covered_until_.has_value(); }
    /// Whether the latest scan has failed.
    bool failing() const { return failures_ > 0; }
    /// Whether pops should wait for the first scan.
    bool loading(SteadyTime now) const {
        return !loaded() && !failing() && now < created_ + kMaxLoadingWait;
    }
    bool running(Ticket ticket) const { return ticket_ == ticket; }
    SteadyTime started() const { return started_; }

    /// @param missed_at when marks were last reported lost
    SteadyTime due(SteadyTime missed_at) const {
        if (ticket_) {
            return SteadyTime::max();
        }
        return missed_at >= started_ ? std::min(due_, started_ + kMinPause) : due_;
    }
    /// Pops start the scans, so a scan that is long overdue means that the consumers have left.
    bool abandoned(SteadyTime now) const { return !ticket_ && now > due_ + kIdleTimeout; }

    /// @return the window for CandidateHost::reseed()
    Nanoseconds start(Ticket ticket, SteadyTime now) {
        ticket_ = ticket;
        started_ = now;
        pages_ = 0;
        return partial_scans_left_ > 0 ? now - *covered_until_ : Nanoseconds{0};
    }
    void count_page() { ++pages_; }
    void finish(bool complete, SteadyTime now) {
        ticket_.reset();
        if (!complete) {
            due_ = now + std::min(interval_, kMinPause * (1 << std::min(failures_++, 10)));
            return;
        }
        failures_ = 0;
        covered_until_ = started_;
        due_ = now + interval_;
        if (partial_scans_left_ > 0) {
            --partial_scans_left_;
        } else if (pages_ > 1) {
            partial_scans_left_ = kPartialScans;
        }
    }

private:
    // All three are guesses.
    static constexpr Nanoseconds kMinPause = std::chrono::seconds(1);
    static constexpr Nanoseconds kIdleTimeout = std::chrono::seconds(30);
    static constexpr int kPartialScans = 9; ///< between two full scans of a large queue

    const Nanoseconds interval_;
    const SteadyTime created_;
    SteadyTime started_;
    SteadyTime due_;
    std::optional<SteadyTime> covered_until_; ///< the start of the last complete scan
    std::optional<Ticket> ticket_;
    int pages_ = 0;
    int failures_ = 0;
    int partial_scans_left_ = 0;
};

} // namespace queen::plugin::fair_scheduler
