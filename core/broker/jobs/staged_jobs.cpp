#include "broker/jobs/staged_jobs.hpp"

#include "base/await.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

/// The longest wait is ten of the relay's default intervals. The libraries allow a status a second.
constexpr std::chrono::milliseconds kStagedPause{20}, kLongestStagedWait{500};

const store::Query<bool(store::Tenant, store::Text queue, store::Text id)> kIsJobStaged{
    "job_staged",
    "select queen.is_job_staged_v1($1, $2, $3)",
    {.lane = store::Lane::pop, .repeat = store::Repeat::once}};

} // namespace

Task<Result<void>> await_staged_job(Engine& engine, JobName job) {
    const SteadyTime deadline = engine.clock.now() + kLongestStagedWait;
    for (bool waits = true; waits;) {
        QUEEN_TRY(
            const bool staged,
            engine.database.run(kIsJobStaged(job.tenant, job.queue, job.id).owned_by(job.tenant)));
        if (!staged) {
            co_return Result<void>();
        }
        const SteadyTime next = engine.clock.now() + kStagedPause;
        waits = co_await sleep_until(engine.ticker, engine.workers, next, std::stop_token());
        waits = waits && next < deadline;
    }
    co_return fail(Errc::not_found, "Job not found: it is still staged");
}

} // namespace queen::broker
