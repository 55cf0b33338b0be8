// Runs a job again without some of its steps, or together with its dead children.
#pragma once
#include "broker/jobs/jobs.hpp"

namespace queen::broker {

struct JobRepair {
    std::vector<std::string> forget;
    bool children = false;
    bool restart = false; ///< forgets everything
    bool force = false;   ///< although a hook has undone the steps, or the parent has given it up

    bool any() const { return !forget.empty() || children || restart || force; }
};

struct DeadChildren {
    std::string queue;
    std::vector<Uuid> dead_letters;
};

/// The dead children of a job that can be replayed, by queue.
Task<Result<std::vector<DeadChildren>>> find_dead_children(Engine& engine, JobName job);

/// Forgets the steps, replays the children, and then retries the job like retry_job().
/// A job that is not dead goes to mend_waiting_job().
/// @errors not_found; conflict: it is in another state, or is compensated or given up;
/// invalid_argument: it lacks one of the steps
Task<Result<std::string>> repair_job(Engine& engine, JobName job, const JobRepair& repair,
                                     std::span<const DeadChildren> children);

} // namespace queen::broker
