#include "load/latency.hpp"

#include <algorithm>
#include <bit>
#include <cmath>

namespace queen::bench {
namespace {

// A bucket's index is a small floating-point number: a shift, then the value's leading bits.
constexpr int kMantissaBits = 8;
constexpr std::uint64_t kMantissas = 1U << kMantissaBits;

} // namespace

void Latencies::add(Nanoseconds latency) {
    const auto value = static_cast<std::uint64_t>(std::max<std::int64_t>(latency.count(), 0));
    const std::uint64_t shift = std::bit_width(value >> kMantissaBits);
    const std::size_t bucket = shift * kMantissas + (value >> shift);
    buckets_.resize(std::max(buckets_.size(), bucket + 1));
    ++buckets_[bucket];
    ++count_;
}

double Latencies::milliseconds(double quantile) const {
    double remaining = std::max(1.0, std::ceil(quantile * static_cast<double>(count_)));
    for (std::size_t bucket = 0; bucket < buckets_.size(); ++bucket) {
        remaining -= static_cast<double>(buckets_[bucket]);
        if (remaining <= 0) {
            const std::uint64_t highest = ((bucket % kMantissas + 1) << (bucket / kMantissas)) - 1;
            return static_cast<double>(highest) / 1e6;
        }
    }
    return 0;
}

SteadyTime Schedule::take(SteadyTime now) {
    const SteadyTime time = due(now);
    next_ += interval_;
    return time;
}

std::int64_t Schedule::abandon(SteadyTime end, Latencies& latencies) {
    std::int64_t overdue = 0;
    for (; due(end) < end; ++overdue) {
        latencies.add(end - take(end));
    }
    return overdue;
}

} // namespace queen::bench
