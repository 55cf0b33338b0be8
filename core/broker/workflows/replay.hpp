// Everything that a worker needs in order to replay a job.
#pragma once
#include "broker/workflows/children.hpp"
#include "broker/workflows/steps.hpp"

#include <map>

namespace queen::broker {

struct ReplayListing {
    JobSteps steps; ///< without the records of unread messages
    /// By step, the child of each join that has finished with exactly one. A child whose result no
    /// key decrypts is left out, because the handler may never read it.
    std::map<std::string, Child> only_children{};
};

/// @errors as read_steps()
Task<Result<Sized<ReplayListing>>> read_replay(Engine& engine, JobName job, std::optional<Uuid> uid,
                                               std::int64_t max_bytes);

} // namespace queen::broker
