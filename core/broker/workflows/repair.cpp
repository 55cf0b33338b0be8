#include "broker/workflows/repair.hpp"

#include "broker/dead_letters/replay.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

struct ForgottenSteps {
    std::string state;
    Uuid dead_letter;
    std::optional<std::string> unknown;
};

const Query<std::vector<DeadChildren>(Tenant, Text queue, Text id)> kDeadChildren{
    "dead_children", "select * from queen.dead_children_v1($1, $2, $3)", kRead};
const Query<std::optional<ForgottenSteps>(
    Tenant, Text queue, Text id, std::span<const std::string> names, bool restart, bool force)>
    kForgetSteps{"forget_steps",
                 "select * from queen.forget_steps_v1($1, $2, $3, $4, $5, $6)" QUEEN_REPLICATED};

} // namespace

Task<Result<std::vector<DeadChildren>>> find_dead_children(Engine& engine, JobName job) {
    return engine.database.run(kDeadChildren(job.tenant, job.queue, job.id).owned_by(job.tenant));
}

Task<Result<std::string>> repair_job(Engine& engine, JobName job, const JobRepair& repair,
                                     std::span<const DeadChildren> children) {
    QUEEN_TRY(const auto found,
              engine.database.run(kForgetSteps(job.tenant, job.queue, job.id, repair.forget,
                                               repair.restart, repair.force)
                                      .owned_by(job.tenant)));
    if (!found) {
        co_return no_such_job();
    }
    // Unlike a dead job that was cancelled, these are final.
    if (found->state == "cancelled" || found->state == "completed" || found->state == "removed") {
        co_return reject_retry(found->state);
    }
    QUEEN_CHECK(check_may_run_again(found->state, job.id));
    if (found->state == "hook_pending") {
        co_return fail(Errc::conflict, "the job's failure hook may have to undo its steps; "
                                       "restart the job once the hook has finished");
    }
    if (found->state != "dead") {
        if (repair.children || repair.restart || repair.force) {
            co_return fail(Errc::conflict,
                           "only a dead job takes children, restart and force, and this one is " +
                               found->state + "; retry it without these options, or cancel it");
        }
        co_return co_await mend_waiting_job(engine, job, repair.forget);
    }
    if (found->unknown) {
        co_return no_such_step(*found->unknown);
    }
    for (std::size_t i = 0; i < children.size() && found->dead_letter.known(); ++i) {
        const BulkResult replayed =
            co_await engine.replayer.replay_all(job.tenant, children[i].dead_letters, kFailedGroup);
        if (replayed.error) {
            co_return fail(*replayed.error);
        }
    }
    co_return co_await retry_job(engine, job);
}

} // namespace queen::broker
