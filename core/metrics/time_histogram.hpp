#pragma once
#include <cstdint>
#include <span>
#include <vector>

namespace queen::metrics {

/// Counts times of up to a year, in ten buckets for each power of ten. It stores only the buckets
/// that are in use. sql/functions/statistics/histograms.sql has the same bounds, and stored data
/// depends on them.
class TimeHistogram {
public:
    struct Bucket {
        std::int32_t index;
        std::int64_t count;
    };

    void observe(std::int64_t milliseconds);
    void add(const TimeHistogram& other);

    /// In ascending order.
    std::span<const Bucket> buckets() const noexcept { return buckets_; }
    /// The result is exact if `milliseconds` is the bound of a bucket.
    std::int64_t count_up_to(std::int64_t milliseconds) const;

private:
    void add(Bucket bucket);

    std::vector<Bucket> buckets_;
};

} // namespace queen::metrics
