// Single tracked jobs. sql/functions/jobs has the rules.
#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"
#include "broker/engine.hpp"

#include <queen/plugin/types.hpp>

#include <chrono>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <vector>

namespace queen::broker {

struct JobName {
    std::string_view tenant, queue, id;
};

inline std::unexpected<Error> no_such_job() {
    return fail(Errc::not_found, "Job not found");
}

inline auto no_such_step(const std::string& name) {
    return fail(Errc::invalid_argument,
                "the job has no step " + name + "; queenctl jobs show lists its steps");
}

/// The conflict for a job in this state, which names what can be done instead.
std::unexpected<Error> reject_retry(const std::string& state);

struct JobRead {
    /// For the job to finish. After that time, its current state is returned.
    std::chrono::milliseconds wait{};
    bool with_payload = false;
    bool awaits_relay = false; ///< whether it first waits for a staged job with this id
    bool with_history = false;
    bool sees_any_queue = false; ///< otherwise the history lacks the errors of other queues
};

/// `at` if it is set, and otherwise `delay` from now.
struct DueTime {
    std::chrono::milliseconds delay{};
    std::optional<WallTime> at{};
};

// These five return the job as a JSON object, and fail with not_found if there is none.

Task<Result<std::string>> read_job(Engine& engine, JobName job, JobRead read = {},
                                   std::stop_token stop = {});
/// A finished job stays as it is.
Task<Result<std::string>> cancel_job(Engine& engine, JobName job);
/// Runs a scheduled, retrying or dead-lettered job now. @errors conflict
Task<Result<std::string>> retry_job(Engine& engine, JobName job);
/// Forgets steps of a job that waits for a retry or is postponed, and makes it due.
/// @errors not_found; conflict: it is in another state; invalid_argument: it lacks a step
Task<Result<std::string>> mend_waiting_job(Engine& engine, JobName job,
                                           std::span<const std::string> steps);
/// Gives a job that waits for a time another one. @errors conflict, invalid_argument
Task<Result<std::string>> reschedule_job(Engine& engine, JobName job, DueTime due);

/// Deletes one batch of old jobs, dead letters and keys of delayed messages.
/// @return whether there may be more
Task<Result<bool>> forget_expired(store::Database& database);

} // namespace queen::broker
