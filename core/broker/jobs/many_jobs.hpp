// Lists and changes many jobs or retrying messages of a queue. Each call does one page, which is a
// bounded amount of work in short transactions. The results in JSON come from sql/functions/jobs.
#pragma once
#include "broker/dead_letters/replay.hpp"
#include "broker/messages/selection.hpp"

namespace queen::broker {

struct JobPage {
    std::string_view tenant, queue;
    JobSelection selection;
    std::optional<std::string> after; ///< the `next` of the previous page
    std::int32_t limit;
    std::optional<std::string> parent_queue{}, parent_id{}; ///< selects the children of this job
    std::optional<std::string> waits_for{};                 ///< a wait or a signal
    std::optional<std::string> min_duration_ms{};           ///< digits
};

/// @param count returns the number of selected jobs instead
Task<Report> list_jobs(Engine& engine, const JobPage& page, bool count);
/// In the order of their partitions and offsets.
Task<Report> search_retrying(Engine& engine, const JobPage& page, bool count);
/// The retrying messages that are due soonest.
Task<Report> list_retrying(Engine& engine, const JobPage& page);

/// @param action "cancel", "retry" or "delete" @errors not_found
Task<Result<BulkResult>> change_jobs(Engine& engine, const JobPage& page, std::string_view action);
/// Ends retry delays. The limit is on the runs that it examines. @errors not_found
Task<Result<BulkResult>> run_retries(Engine& engine, const JobPage& page);

/// What each task has done in the last minutes. @param queue nullopt for all
Task<Report> report_tasks(Engine& engine, std::string_view tenant, std::optional<std::string> queue,
                          std::int32_t minutes);
/// The retrying messages and dead letters of a queue, by task, error type and place.
Task<Report> report_failures(Engine& engine, std::string_view tenant, std::string_view queue);

} // namespace queen::broker
