// queen/plugin/withholding.hpp - the reasons for which a strategy may keep a partition waiting.
// Derive from WithholdingSource in ranked_source.hpp, which enforces them.
#pragma once
#include <queen/plugin/ranking.hpp>

namespace queen::plugin {

/// Limits for one share of one consumer group, by default on one broker. Zero means no limit.
struct ShareLimits {
    double messages_per_second = 0;
    /// An idle share accumulates allowance for up to this long. The cap is at least one message.
    Nanoseconds burst = std::chrono::milliseconds(500);
    /// Partitions that are leased or being claimed.
    std::uint32_t partitions_in_flight = 0;
};

namespace detail {
/// No consumer id contains a control character.
inline constexpr char kLabelMark = '\x1f';
} // namespace detail

/// A result of Withholding::reserved_for() that names every worker with this label. It needs a
/// reservation_wait().
inline std::string workers_with_label(std::string_view name, std::string_view value) {
    return std::string(1, detail::kLabelMark).append(name).append("=").append(value);
}

/// If a function throws, the error is counted in `rank_errors_total` and nothing is withheld.
/// @thread any. Calls run under a lock, so they must be quick and must not call the source.
class Withholding {
public:
    virtual ~Withholding() = default;
    /// The partition is not offered before this time. Called again when the argument changes and
    /// when the time has come.
    virtual SteadyTime not_before(const PendingPartition&) const { return SteadyTime::min(); }
    /// The limits of a share that Ranking::share() has returned. The result must not change.
    virtual ShareLimits limits(const Scope&, std::string_view /*share*/) const { return {}; }
    /// Whether messages_per_second holds for all brokers together. The result
    /// must not change.
    virtual bool rates_span_cluster() const noexcept { return false; }

    /// The id of the consumer for which the partition is reserved, or empty for any consumer. An
    /// idle consumer may still take it if the named one has several partitions waiting and is more
    /// than RankedOptions::max_wait behind.
    virtual std::string reserved_for(const Scope&, std::string_view /*partition*/) const {
        return {};
    }
    /// A consumer that does not poll for this long while a partition waits for it loses its
    /// reservations until it polls again.
    virtual Nanoseconds consumer_timeout() const noexcept { return std::chrono::seconds(5); }
    /// Above zero, a reservation is a preference: the partition keeps its place among the shares,
    /// and any consumer may take it once its oldest message has waited this long. A retry waits
    /// from the end of its back-off. This replaces the rules for consumers that are behind or
    /// absent. If the source shares time, a consumer takes its own partitions first, until they are
    /// a few jobs ahead. The result must not change.
    virtual Nanoseconds reservation_wait() const noexcept { return Nanoseconds{0}; }
    /// Whether a consumer's own partition is ranked as if it were reservation_wait() older. It
    /// applies within a share, if the source does not share time. The result must not change.
    virtual bool ages_own_partitions() const noexcept { return false; }
    /// Reports that a pop has received messages. `consumer` is empty if the pop had no id. Without
    /// a reservation_wait(), it is also empty in an unordered queue.
    virtual void delivered(const Scope&, std::string_view /*partition*/,
                           std::string_view /*consumer*/) {}
};

} // namespace queen::plugin
