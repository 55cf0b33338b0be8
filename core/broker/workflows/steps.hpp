// The steps, waits and signals of tracked jobs. sql/functions/workflows has the rules.
#pragma once
#include "base/clock.hpp"
#include "base/sql_row.hpp"
#include "broker/jobs/jobs.hpp"

namespace queen::broker {

inline constexpr std::chrono::days kLongestWait{3'660};

struct StepWait {
    std::string name;
    std::string kind; ///< wait, sleep, join, receive, or stop for a join that ends now
    std::optional<std::string> parent{};
    std::vector<std::string> signals{}; ///< or the topics of a receive
    std::optional<std::chrono::milliseconds> wait_ms{};
    std::optional<WallTime> until{};
    QUEEN_SQL_ROW(step_wait, name, kind, parent, signals, wait_ms, until)
};

/// What a worker writes for a job that it holds.
struct StepRequest {
    Uuid partition_id;
    Offset offset{-1};
    std::string lease;
    std::string kind{}; ///< sql/functions/workflows/write.sql lists them
    std::string name{};
    std::optional<std::string> parent{};
    std::string_view value{}; ///< JSON
    std::optional<std::chrono::milliseconds> duration{}, wait{};
    std::optional<std::int32_t> attempts{};
    bool renews = false;
    std::vector<StepWait> waits{};
    std::int32_t priority = 0;          ///< the least after a suspension
    std::optional<std::string> types{}; ///< JSON that only the libraries interpret
    bool requires_all = false;          ///< for a list of children

    bool may_suspend() const { return kind == "suspend" || kind == "continue"; }
};

/// An entry, a pending record, a signal or a message; see sql/functions/workflows/records.sql.
struct StepRecord {
    std::string name, kind;
    std::optional<std::string> parent;
    std::optional<std::int64_t> seq;
    std::string value; ///< JSON
    bool encrypted;
    std::int64_t bytes;
    std::optional<WallTime> started_at;
    WallTime at;
    std::optional<std::int64_t> attempts;
    std::optional<std::string> signal;
    std::vector<std::string> signals;
    std::optional<WallTime> deadline;
    std::int64_t remaining_ms;
    std::optional<std::string> types; ///< JSON
    bool owned, requires_all;         ///< the rules of a join
    QUEEN_SQL_ROW(step_record_v2, name, kind, parent, seq, value, encrypted, bytes, started_at, at,
                  attempts, signal, signals, deadline, remaining_ms, types, owned, requires_all)

    bool is_signal() const { return kind == "sent"; }
    bool is_pending() const {
        return kind == "wait" || kind == "join" || kind == "attempt" || kind == "receive";
    }
    bool is_unread() const { return kind == "unread"; }
    bool is_entry() const { return !is_signal() && !is_pending() && !is_unread(); }
};

struct JobMessage {
    std::optional<std::string> id;
    std::string_view value; ///< JSON
};

struct StepResult {
    std::string status;
    std::optional<std::string> error{};
    std::optional<std::string> name{}; ///< of the wait that is rejected
    std::vector<StepRecord> records{};
};

/// The status of a request whose result has a value that no key decrypts.
inline constexpr std::string_view kUndecryptableStep = "undecryptable";

/// The result of a read that the caller limits to a number of stored bytes.
template <class T>
struct Sized {
    std::int64_t bytes = 0;
    std::optional<T> value{}; ///< absent if `bytes` exceeds the limit
};

struct FanOut {
    std::string name;
    std::int64_t created, finished;
    QUEEN_SQL_ROW(fan_out, name, created, finished)
};

/// What a listing reports for failure hooks and repairs; see job_steps_v4.
struct SagaFacts {
    bool holder_cancelled = false;
    std::int32_t restarts = 0;
    std::string forgotten; ///< a JSON object
    std::vector<std::string> uncertain, timed_out;
    std::string unread; ///< a JSON object with the number of messages of each topic
};

/// See job_output_v1.
struct OutputFacts {
    bool has_log = false;
    std::int64_t saved_bytes = 0;
};

struct JobSteps {
    std::optional<std::string> waits_for, failed_step;
    std::vector<StepRecord> records; ///< the entries are in the order of completion
    std::vector<FanOut> fan_outs;
    SagaFacts saga;
    OutputFacts output{};
};

/// A request that suspends its job is also the ack of its message.
Task<Result<std::vector<StepResult>>> write_steps(Engine& engine, std::string_view tenant,
                                                  std::span<const StepRequest> requests);
/// @return false if the job has this signal already, or its wait has timed out
/// @errors not_found; conflict: the job cannot have this signal
Task<Result<bool>> signal_job(Engine& engine, JobName job, std::string_view name,
                              std::string_view value);
/// @return false if the job has a message with this id already
/// @errors not_found; conflict: the job has finished, or has too many
Task<Result<bool>> send_to_job(Engine& engine, JobName job, std::string_view topic,
                               const JobMessage& message);
/// @param uid names the job in place of its id, which a new job may have taken
/// @param for_replay leaves out the records of unread messages
/// @errors not_found, undecryptable
Task<Result<Sized<JobSteps>>> read_steps(Engine& engine, JobName job, std::optional<Uuid> uid,
                                         bool for_replay, std::int64_t max_bytes);

} // namespace queen::broker
