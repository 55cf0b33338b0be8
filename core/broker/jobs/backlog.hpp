// The jobs of a queue as its workers see them: tracked or not, and in queue mode.
#pragma once
#include "broker/jobs/jobs.hpp"
#include "broker/shared_reads.hpp"

namespace queen::broker {

Task<Report> count_queue_jobs(Engine& engine, std::string_view tenant, std::string_view queue);
Task<Report> count_group_messages(Engine& engine, std::string_view tenant, std::string_view queue,
                                  std::string_view group);

/// Removes the jobs that are due and have never started. It takes as many transactions as it needs,
/// so an error may leave some.
/// @return their number
/// @errors not_found; conflict: the queue has cumulative acks
Task<Result<std::int64_t>> remove_waiting_jobs(Engine& engine, std::string_view tenant,
                                               std::string_view queue);

} // namespace queen::broker
