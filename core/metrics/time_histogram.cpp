#include "metrics/time_histogram.hpp"

#include <algorithm>
#include <array>

namespace queen::metrics {
namespace {

/// Inclusive upper bounds in milliseconds.
constexpr auto kTimeBounds = [] {
    constexpr std::array<std::int64_t, 10> kTenths{10, 12, 15, 20, 25, 30, 40, 50, 60, 80};
    std::array<std::int64_t, 110> bounds{};
    std::size_t next = 0;
    for (std::int64_t power = 1; next < bounds.size(); power *= 10) {
        for (const std::int64_t tenths : kTenths) {
            bounds.at(next++) = tenths * power / 10;
        }
    }
    return bounds;
}();

std::int32_t time_bucket(std::int64_t milliseconds) {
    return static_cast<std::int32_t>(std::ranges::lower_bound(kTimeBounds, milliseconds) -
                                     kTimeBounds.begin());
}

} // namespace

void TimeHistogram::observe(std::int64_t milliseconds) {
    add(Bucket{time_bucket(milliseconds), 1});
}

void TimeHistogram::add(const TimeHistogram& other) {
    for (const Bucket& bucket : other.buckets_) {
        add(bucket);
    }
}

void TimeHistogram::add(Bucket bucket) {
    const auto place = std::ranges::lower_bound(buckets_, bucket.index, {}, &Bucket::index);
    if (place != buckets_.end() && place->index == bucket.index) {
        place->count += bucket.count;
    } else {
        buckets_.insert(place, bucket);
    }
}

std::int64_t TimeHistogram::count_up_to(std::int64_t milliseconds) const {
    const std::int32_t last = time_bucket(milliseconds);
    std::int64_t count = 0;
    for (const Bucket& bucket : buckets_) {
        count += bucket.index <= last ? bucket.count : 0;
    }
    return count;
}

} // namespace queen::metrics
