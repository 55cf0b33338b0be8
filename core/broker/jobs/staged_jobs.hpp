// A job that queen.enqueue has written in an application's transaction is staged until the relay
// appends it. Meanwhile its id is unknown or names an earlier job, so a request for it waits.
#pragma once
#include "broker/jobs/jobs.hpp"

namespace queen::broker {

/// Waits briefly while the job is staged.
/// @errors not_found: it is still staged
Task<Result<void>> await_staged_job(Engine& engine, JobName job);

} // namespace queen::broker
