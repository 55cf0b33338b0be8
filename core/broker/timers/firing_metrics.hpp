#pragma once
#include "base/counter.hpp"
#include "base/histogram.hpp"

#include <atomic>
#include <map>
#include <mutex>
#include <span>
#include <string>

namespace queen::broker {

/// Metrics of timer firing, over all timer drivers that the broker has had.
/// @thread any
class FiringMetrics {
public:
    static constexpr std::size_t kMaxTenants = 1024; ///< with a lag histogram of their own

    Counter fired, stale, dead_letters; ///< timers
    Counter poisoned;                   ///< timers that used one of their attempts
    Counter without_lag;                ///< timers of tenants beyond kMaxTenants
    Counter transient_failures, permanent_failures, config_failures; ///< calls

    // As of the driver's last check.
    std::atomic<std::uint64_t> due{0};
    std::atomic<bool> due_capped{false};
    std::atomic<Nanoseconds> oldest_late{};

    /// @param late how overdue each timer was when it was claimed
    void record_lag(const std::string& tenant, std::span<const Nanoseconds> late,
                    Nanoseconds since_claim) {
        const std::lock_guard lock(mutex_);
        if (lag_.size() >= kMaxTenants && !lag_.contains(tenant)) {
            without_lag.add(late.size());
            return;
        }
        LatencyHistogram& histogram = lag_[tenant];
        for (const Nanoseconds overdue : late) {
            histogram.observe(std::max(overdue, Nanoseconds{0}) + since_claim);
        }
    }

    /// The time from being due to being stored, by tenant.
    std::map<std::string, LatencyHistogram::Snapshot> lag() const {
        const std::lock_guard lock(mutex_);
        std::map<std::string, LatencyHistogram::Snapshot> snapshots;
        for (const auto& [tenant, histogram] : lag_) {
            snapshots.emplace(tenant, histogram.snapshot());
        }
        return snapshots;
    }

private:
    mutable std::mutex mutex_;
    std::map<std::string, LatencyHistogram> lag_;
};

} // namespace queen::broker
