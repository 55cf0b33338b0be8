// What a customer is, and how its wait is measured. Replays, predictions and live experiments all
// use these definitions, so that their verdicts agree.
#pragma once
#include "base/estimate.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace queen {

/// Names the customer of a partition. In a keyed queue, that is the key. Otherwise it is the
/// prefix, or the whole name if the partition lacks one that others have, or if all partitions of
/// an unordered queue share one.
class CustomerNames {
public:
    /// @return whether the partitions that were added before now have other customers
    bool add(std::string_view partition, bool keyed, bool unordered);
    /// The same for all partitions of `other`, whose options of the queue are the newer ones.
    bool add(const CustomerNames& other);
    std::string_view of(std::string_view partition) const;
    /// Whether both give every partition the same name.
    bool agrees_with(const CustomerNames& other) const noexcept { return rule() == other.rule(); }

    /// A stored format; see json/fields.hpp.
    auto fields(this auto& self) {
        return std::tie(self.first_prefix_, self.several_prefixes_, self.keyed_, self.unordered_);
    }

private:
    std::pair<bool, bool> rule() const noexcept { return {several_prefixes_, whole_names()}; }
    bool whole_names() const noexcept { return keyed_ || (unordered_ && !several_prefixes_); }
    void add_prefix(std::string_view prefix, bool keyed, bool unordered);

    std::optional<std::string> first_prefix_;
    bool several_prefixes_ = false;
    bool keyed_ = false, unordered_ = false;
};

/// Whether a pattern is the key itself, or a prefix of it that is followed by `*`.
bool matches_key(std::string_view pattern, std::string_view key);

/// A customer's jobs of each priority count apart: "acme (priority 5)".
std::string with_priority(std::string_view customer, int priority);

/// The times from when jobs were stored until they first started. A job that has not started counts
/// with its wait so far.
class Waits {
public:
    void add(std::chrono::nanoseconds wait, std::uint32_t jobs = 1);
    void add(const Waits& other);
    std::int64_t count() const noexcept { return count_; }
    /// Accurate to 1%. @param quantile from 0 to 1 @return 0 without jobs
    double milliseconds(double quantile) const;

    /// A stored format; see json/fields.hpp.
    auto fields(this auto& self) { return std::tie(self.buckets_, self.count_); }

private:
    struct Bucket {
        std::uint32_t index, jobs;

        auto fields(this auto& self) { return std::tie(self.index, self.jobs); }
    };
    void add(Bucket more);

    std::vector<Bucket> buckets_; ///< those with jobs, in order
    std::int64_t count_ = 0;
};

using CustomerWaits = std::map<std::string, Waits, std::less<>>;

inline constexpr std::string_view kTypicalWait = "p95 wait of the median customer";
/// That metric, in milliseconds. One customer's flood does not outweigh the other customers in it.
double typical_wait(const CustomerWaits& customers);

/// Describes the result if one side has the higher throughput and the other the shorter wait.
std::optional<std::string> describe_trade_off(const Difference& throughput, const Difference& wait,
                                              const std::array<std::string, 2>& sides);

} // namespace queen
