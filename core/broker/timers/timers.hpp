#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/timers/timer_op.hpp"
#include "metrics/activity.hpp"

#include <functional>
#include <optional>
#include <span>
#include <vector>

namespace queen::broker {

class Encryption;

/// A timer that has not fired yet. The fields are the columns of log_timers_peek_v2.
struct WaitingTimer {
    std::string key, partition;
    WallTime deliver_at{};
    std::string transaction_id;
    Uuid message_id;
    std::string payload; ///< as stored; empty in lists
    bool payload_zstd = false, encrypted = false;
    std::optional<std::string> producer_sub;
    std::int32_t attempts = 0;
    std::optional<std::string> last_error;
    bool claimed = false; ///< a broker is firing it now
    WallTime created_at{}, updated_at{};
    std::optional<std::chrono::milliseconds> every;
    std::optional<std::string> cron, timezone;
    std::optional<std::string> job_id{}, task{}; ///< from here on, those of timer_job_v1
    bool suspended = false;
    std::optional<std::string> owner{};
    bool paused = false;
};

struct TimerPage {
    std::vector<WaitingTimer> rows;
    bool truncated = false; ///< more follow the last row
};

/// Where a page of timers starts. Keys are in byte order.
struct TimerCursor {
    bool by_due = false;           ///< the order is due time and key, instead of key
    std::optional<WallTime> due{}; ///< of the last timer of the previous page, if `by_due`
    std::string key{};             ///< of that timer
};

/// Sets, cancels and reads timers, which are messages that wait outside the log until they are due.
/// TimerFiring fires them.
///
/// A payload is stored in the encryption mode that its queue has now, and keeps it. The mode is
/// read for every call, because a stale cache could put clear text into an encrypted queue.
/// TimerFiring encrypts the message of a timer whose queue has become encrypted since.
/// @thread any
class Timers {
public:
    static constexpr std::int32_t kMaxPage = 1'000; ///< as in log_timers_list_v2

    struct Hooks {
        std::function<bool()> enabled;                      ///< whether timers may be set
        std::function<void(SteadyTime earliest)> scheduled; ///< notifies the timer driver
    };

    Timers(store::Database& database, Encryption& encryption, metrics::Activity& activity,
           const Clock& clock, Hooks hooks)
        : database_(database), encryption_(encryption), activity_(activity), clock_(clock),
          hooks_(std::move(hooks)) {}

    /// Cancellations are always accepted; other operations only while scheduling is enabled.
    bool accepts(std::span<const TimerOp> ops) const;
    void count_rejected(metrics::TimerRefused why) { activity_.timers[why].add(); }

    /// Stages the operations and applies all or none. Each queue and key may occur once.
    /// @param producer the subject of the caller's token, or ""
    Task<Result<std::vector<TimerVerdict>>>
    apply(std::string_view tenant, std::string_view producer, std::span<TimerOp> ops);

    /// Gives each new timer its message id, and encrypts its payload if its queue is encrypted.
    /// @errors conflict, without a SQLSTATE: the queue is encrypted and there is no key, or the
    /// client expects encryption and the queue has none; not_found, likewise: an unknown time zone
    Task<Result<void>> stage(std::string_view tenant, std::span<TimerOp> ops);
    /// The same for one timer without a time zone, if the caller knows its queue's mode. The caller
    /// may guess the mode if the statement that stores the timer checks it.
    /// @param index of the timer in its request, for the error
    Result<void> stage(TimerOp& op, std::size_t index, bool encrypts);
    /// Tells the timer driver when the earliest new timer is due. Call it after the commit.
    void notify_driver(std::span<const TimerVerdict> verdicts) const;
    /// The same for a timer that another statement has set or made due.
    void notify_driver_in(Nanoseconds left) const { hooks_.scheduled(clock_.now() + left); }

    Task<Result<std::optional<WaitingTimer>>> peek(std::string_view tenant, std::string_view queue,
                                                   std::string_view key);
    /// @param limit clamped to between 1 and kMaxPage
    Task<Result<TimerPage>> list(std::string_view tenant, std::string_view queue,
                                 const TimerCursor& after, std::int32_t limit);
    /// Counts the timers whose keys begin with `prefix`.
    Task<Result<std::int64_t>> count(std::string_view tenant, std::string_view queue,
                                     std::string_view prefix);

private:
    store::Database& database_;
    Encryption& encryption_;
    metrics::Activity& activity_;
    const Clock& clock_;
    const Hooks hooks_;
    Uuid7 ids_;
};

} // namespace queen::broker
