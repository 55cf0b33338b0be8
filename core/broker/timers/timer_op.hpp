#pragma once
#include "base/clock.hpp"
#include "broker/timers/cron.hpp"
#include "model/job_fields.hpp"
#include "model/uuid7.hpp"

#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace queen::broker {

/// Sets or cancels the timer of a queue and key. Setting replaces a timer that exists.
struct TimerOp {
    /// `debounce` is never too late, and a resend of it changes nothing.
    enum class Kind { schedule, reschedule, cancel, debounce };
    /// The name of each kind, in the API and in SQL.
    static constexpr std::array<std::string_view, 4> kNames{"schedule", "reschedule", "cancel",
                                                            "debounce"};

    bool sets() const noexcept { return kind != Kind::cancel; }
    bool recurs() const noexcept { return every || cron; }

    Kind kind = Kind::schedule;
    std::string queue, key;
    std::string transaction_id; ///< of the future message; a cancel only echoes it

    // A cancel does not use the rest.
    std::string partition;
    // At most one of these says when the timer is due, or when it starts to recur.
    std::optional<std::chrono::microseconds> delay; ///< from now; negative means already due
    std::optional<WallTime> at;
    // At most one of these makes it recur.
    std::optional<std::chrono::milliseconds> every;
    std::optional<Cron> cron;
    std::string timezone; ///< of `cron`
    std::string payload;
    bool payload_zstd = false;
    bool encrypted = false; ///< what the client expects; after staging, what the payload is
    Uuid message_id;        ///< staging assigns one if it is unknown
    JobFields job;
    bool tracks_each = false; ///< if it recurs, each occurrence gets its own job id
    bool deduplicate = false; ///< its key cannot be set again within the queue's dedup window
    std::optional<std::chrono::milliseconds> max_wait; ///< see Debounce
};

/// The result of a TimerOp.
struct TimerVerdict {
    /// `absent`: there is no such timer, perhaps because it has fired. `too_late`: it is firing.
    /// `duplicate`: see TimerOp::deduplicate, or its job is unfinished.
    enum class Kind { scheduled, rescheduled, cancelled, absent, too_late, duplicate };
    static constexpr std::array<std::string_view, 6> kNames{
        "scheduled", "rescheduled", "cancelled", "absent", "too_late", "duplicate"};

    bool set() const noexcept { return kind == Kind::scheduled || kind == Kind::rescheduled; }

    Kind kind = Kind::absent;
    std::string transaction_id; ///< the timer's; if it is absent, the caller's

    // Only for a timer that was set.
    Uuid message_id;
    WallTime deliver_at{};
    std::chrono::microseconds left{0}; ///< until deliver_at, by the database's clock
};

} // namespace queen::broker
