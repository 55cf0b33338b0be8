#include "model/customers.hpp"

#include "base/text/formatted.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <cmath>

namespace queen {
namespace {

/// The natural logarithm of the ratio between neighbouring buckets.
constexpr double kWaitStep = 0.01;

} // namespace

void CustomerNames::add_prefix(std::string_view prefix, bool keyed, bool unordered) {
    if (!first_prefix_) {
        first_prefix_ = prefix;
    }
    several_prefixes_ = !keyed && (several_prefixes_ || *first_prefix_ != prefix);
    keyed_ = keyed;
    unordered_ = unordered;
}

bool CustomerNames::add(std::string_view partition, bool keyed, bool unordered) {
    const auto before = rule();
    add_prefix(partition_prefix(partition), keyed, unordered);
    return before != rule();
}

bool CustomerNames::add(const CustomerNames& other) {
    const auto before = rule();
    if (other.first_prefix_) {
        several_prefixes_ |= other.several_prefixes_;
        add_prefix(*other.first_prefix_, other.keyed_, other.unordered_);
    }
    return before != rule();
}

std::string_view CustomerNames::of(std::string_view partition) const {
    const std::string_view prefix = partition_prefix(partition);
    return whole_names() || (several_prefixes_ && prefix.empty()) ? partition : prefix;
}

bool matches_key(std::string_view pattern, std::string_view key) {
    return pattern.ends_with('*') ? key.starts_with(pattern.substr(0, pattern.size() - 1))
                                  : key == pattern;
}

std::string with_priority(std::string_view customer, int priority) {
    return std::string(customer) + (priority > 0 ? formatted(" (priority {})", priority) : "");
}

void Waits::add(std::chrono::nanoseconds wait, std::uint32_t jobs) {
    const double micros = std::max(std::chrono::duration<double, std::micro>(wait).count(), 1.0);
    add(Bucket{static_cast<std::uint32_t>(std::lround(std::log(micros) / kWaitStep)), jobs});
}

void Waits::add(const Waits& other) {
    for (const Bucket& bucket : other.buckets_) {
        add(bucket);
    }
}

void Waits::add(Bucket more) {
    auto bucket = std::ranges::lower_bound(buckets_, more.index, {}, &Bucket::index);
    if (bucket == buckets_.end() || bucket->index != more.index) {
        bucket = buckets_.insert(bucket, {more.index, 0});
    }
    const std::uint32_t added = std::min(more.jobs, UINT32_MAX - bucket->jobs);
    bucket->jobs += added;
    count_ += added;
}

double Waits::milliseconds(double quantile) const {
    double remaining = std::ceil(quantile * static_cast<double>(count_));
    for (const Bucket& bucket : buckets_) {
        remaining -= bucket.jobs;
        if (remaining <= 0) {
            return std::exp(bucket.index * kWaitStep) / 1e3;
        }
    }
    return 0;
}

double typical_wait(const CustomerWaits& customers) {
    std::vector<double> all;
    for (const auto& [name, waits] : customers) {
        all.push_back(waits.milliseconds(0.95));
    }
    std::ranges::sort(all);
    return all.empty() ? 0 : all[(all.size() - 1) / 2];
}

std::optional<std::string> describe_trade_off(const Difference& throughput, const Difference& wait,
                                              const std::array<std::string, 2>& sides) {
    const auto faster = throughput.better();
    if (!faster || wait.better() != 1 - *faster) {
        return std::nullopt;
    }
    return "a trade-off: " + sides.at(1 - *faster) + " has " + describe_win(wait, {}) + ", and " +
           sides.at(*faster) + " has " + describe_win(throughput, {});
}

} // namespace queen
