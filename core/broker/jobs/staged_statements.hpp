// Runs a statement about one job, which may still be staged.
#pragma once
#include "broker/jobs/staged_jobs.hpp"
#include "store/database.hpp"

#include <optional>
#include <vector>

namespace queen::broker {

/// The id that a statement passes to is_job_staged_v1. With nullopt, no job counts as staged.
using StagedId = std::optional<store::Text>;

template <class Row>
bool has_rows(const std::optional<Row>& row) {
    return row.has_value();
}
template <class Row>
bool has_rows(const std::vector<Row>& rows) {
    return !rows.empty();
}

/// Runs a statement about one job, after the job has left the staging table. Few jobs are staged,
/// so the statement checks that itself, which saves a round trip.
/// @param bind takes a StagedId. Its statement must do nothing and return no row for a staged job.
/// @errors those of await_staged_job() and of the statement
template <class Rows, class Bind>
Task<Result<Rows>> run_when_relayed(Engine& engine, JobName job, Bind bind) {
    QUEEN_TRY(Rows rows, engine.database.run(bind(StagedId(job.id)).owned_by(job.tenant)));
    if (has_rows(rows)) {
        co_return std::move(rows);
    }
    QUEEN_CHECK(await_staged_job(engine, job));
    co_return co_await engine.database.run(bind(StagedId()).owned_by(job.tenant));
}

} // namespace queen::broker
