// Finds or removes jobs by their tasks and arguments. Each call does a bounded part, and returns
// JSON with the cursor of the next. Both fail with not_found for an unknown queue.
#pragma once
#include "broker/jobs/payload_scan.hpp"

namespace queen::broker {

Task<Result<std::string>> find_jobs(Engine& engine, std::string_view tenant, std::string_view queue,
                                    const JobSearch& search, std::int32_t limit);

struct RemovalOptions {
    bool dry_run = false;    ///< only counts the jobs
    bool unfinished = false; ///< all that are not running; otherwise those that are due and new
};

/// @errors conflict: the queue has cumulative acks
Task<Result<std::string>> remove_matching_jobs(Engine& engine, std::string_view tenant,
                                               std::string_view queue, JobSearch search,
                                               RemovalOptions options);

} // namespace queen::broker
