#include "base/permits.hpp"

#include <algorithm>
#include <bit>

namespace queen {
namespace {

/// Bounds of the estimated number of queued batches. They are lower than usual for Vegas, because a
/// request that waits in the broker makes the next batch cheaper, and one in the database does not.
constexpr double kGrowBelow = 0.5;
constexpr double kShrinkAbove = 1.0;
/// Single batches vary a lot, so several must agree before the limit moves.
constexpr double kStep = 0.125;
/// A batch that ran alone says little about spare capacity.
constexpr double kProbeStep = kStep / 8;
/// From this size on, the fixed cost of a statement hardly matters.
constexpr std::size_t kLargeBatch = 32;
constexpr std::chrono::milliseconds kJustStarted{10};
constexpr std::chrono::seconds kBaselinePeriod{30};

} // namespace

Permits::Permits(const Clock& clock, std::size_t max_limit, Overlap overlap)
    : clock_(clock), max_limit_(std::max(max_limit, kMinLimit)),
      min_window_(overlap == Overlap::always ? kMinLimit : 1), stats_{.limit = kMinLimit},
      window_(kMinLimit) {}

Permits::Permit Permits::try_acquire(std::size_t waiting) {
    const auto now = clock_.now();
    Permit permit;
    const std::lock_guard lock(mutex_);
    // Below the minimum limit, even two batches slow each other down.
    const auto worthwhile =
        window_ < kMinLimit ? kLargeBatch : std::min(last_waiting_, kLargeBatch);
    const bool should_grow =
        stats_.in_use > 0 && waiting < worthwhile && now - last_start_ < kJustStarted;
    if (stats_.in_use < stats_.limit && !should_grow) {
        ++stats_.in_use;
        permit.owner_.reset(this);
        permit.start_ = last_start_ = now;
        last_waiting_ = waiting;
    }
    return permit;
}

Permits::Stats Permits::stats() const {
    const std::lock_guard lock(mutex_);
    return stats_;
}

void Permits::adapt(SteadyTime start, std::size_t size) {
    const auto now = clock_.now();
    const auto took = std::max<Nanoseconds>(now - start, Nanoseconds{1});
    const std::lock_guard lock(mutex_);
    auto& baseline = baselines_[std::min<std::size_t>(std::bit_width(size), baselines_.size() - 1)];
    if (now >= baseline.period_end) {
        baseline = {took, baseline.current, now + kBaselinePeriod};
    }
    baseline.current = std::min(baseline.current, took);
    stats_.latest = took;
    stats_.baseline = std::min(baseline.current, baseline.previous);

    const double waiting_share = 1.0 - std::chrono::duration<double>(stats_.baseline) / took;
    const double queued = static_cast<double>(stats_.in_use) * waiting_share;
    if (queued > kShrinkAbove) {
        window_ = std::max(window_ - kStep, min_window_);
    } else if (queued < kGrowBelow && stats_.in_use >= static_cast<std::size_t>(window_)) {
        window_ = std::min(window_ + (window_ < kMinLimit ? kProbeStep : kStep),
                           static_cast<double>(max_limit_));
    }
    stats_.limit = std::max(static_cast<std::size_t>(window_), kMinLimit);
}

void Permits::Permit::completed(std::size_t size) {
    if (owner_) {
        owner_->adapt(start_, size);
        owner_.reset();
    }
}

void Permits::Permit::Release::operator()(Permits* owner) const noexcept {
    const std::lock_guard lock(owner->mutex_);
    --owner->stats_.in_use;
}

} // namespace queen
