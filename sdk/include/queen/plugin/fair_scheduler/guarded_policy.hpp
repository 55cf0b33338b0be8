// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/withholding.hpp>

#include <atomic>
#include <cmath>
#include <limits>

namespace queen::plugin::fair_scheduler {

/// Totals over all scopes of a source.
struct RankedCounters {
    std::atomic<std::uint64_t> partitions{0};
    std::atomic<std::uint64_t> overdue{0};
    std::atomic<std::uint64_t> rank_errors{0};
    std::atomic<std::uint64_t> throttled{0};
    std::atomic<bool> chooses_workers{false};
};

/// Asks the plugin for its decisions about one scope. An error is reported, and the decision gets
/// its default, because an exception would leave an entry detached.
class GuardedPolicy {
public:
    /// @param withholding null if the source withholds nothing
    GuardedPolicy(const Scope& scope, const Ranking& ranking, Withholding* withholding,
                  CandidateHost& host, RankedCounters& counters)
        : scope_(scope), ranking_(ranking), withholding_(withholding), host_(host),
          counters_(counters) {}

    const Scope& scope() const { return scope_; }
    const Ranking& ranking() const { return ranking_; }
    RankedCounters& counters() const { return counters_; }
    Nanoseconds reservation_wait() const {
        return withholding_ != nullptr ? withholding_->reservation_wait() : Nanoseconds{0};
    }
    bool ages_own_partitions() const {
        return withholding_ != nullptr && withholding_->ages_own_partitions();
    }
    Nanoseconds consumer_timeout() const {
        return withholding_ != nullptr ? withholding_->consumer_timeout() : Nanoseconds{0};
    }

    /// An exception or a NaN would corrupt the order, so such a partition goes last.
    double rank(const PendingPartition& partition) const {
        try {
            if (const double rank = ranking_.rank(partition); !std::isnan(rank)) {
                return rank;
            }
            count_error("rank() returned NaN");
        } catch (...) {
            count_error("rank(): " + detail::current_error());
        }
        return std::numeric_limits<double>::infinity();
    }
    SteadyTime not_before(const PendingPartition& partition) const {
        return ask(SteadyTime::min(), [&] { return withholding_->not_before(partition); });
    }
    ShareLimits limits(std::string_view share) const {
        return ask(ShareLimits{}, [&] { return withholding_->limits(scope_, share); });
    }
    std::string reserved_for(std::string_view partition) const {
        auto target =
            ask(std::string(), [&] { return withholding_->reserved_for(scope_, partition); });
        if (!target.empty() && !counters_.chooses_workers) {
            counters_.chooses_workers = true;
        }
        return target;
    }
    void delivered(std::string_view partition, std::string_view consumer) const {
        ask(false, [&] {
            withholding_->delivered(scope_, partition, consumer);
            return true;
        });
    }

private:
    template <class Value, class Question>
    Value ask(Value fallback, const Question& question) const {
        if (withholding_ == nullptr) {
            return fallback;
        }
        try {
            return question();
        } catch (...) {
            count_error("a function of Withholding: " + detail::current_error());
            return fallback;
        }
    }
    void count_error(const std::string& text) const {
        ++counters_.rank_errors;
        host_.report_scope_error(scope_, text);
    }

    const Scope scope_;
    const Ranking& ranking_;
    Withholding* const withholding_;
    CandidateHost& host_;
    RankedCounters& counters_;
};

} // namespace queen::plugin::fair_scheduler
