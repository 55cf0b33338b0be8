#include "broker/jobs/jobs.hpp"

#include "base/await.hpp"
#include "broker/dead_letters/replay.hpp"
#include "broker/jobs/payload_reader.hpp"
#include "broker/jobs/staged_statements.hpp"
#include "broker/jobs/stored_value.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/push/encryption.hpp"
#include "broker/timers/timers.hpp"
#include "model/encrypted_error.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;

/// A waiting read polls, because any broker may finish the job. The pause grows with the wait.
constexpr std::chrono::milliseconds kFirstJobPause{5}, kLongestJobPause{500};

struct StoredValue {
    std::optional<std::string> bytes;
    bool encrypted = false;
};
struct JobRow {
    bool finished;
    std::string json;
    StoredValue result, progress;
    PayloadRow payload;
};
/// The partition in which queue mode may have a message again.
struct FreedPartition {
    std::optional<std::string> name;
    Uuid id;
};
struct RetriedJob {
    std::string state; ///< before the call
    FreedPartition partition;
    Uuid dead_letter;
};
struct MendedJob {
    std::optional<std::string> obstacle, unknown_step;
    FreedPartition partition;
};
struct RescheduledJob {
    std::optional<std::string> obstacle;
    std::int64_t due_in_ms;
    FreedPartition partition;
};

const Query<std::optional<JobRow>(Tenant, Text queue, Text id, bool polls, bool with_payload,
                                  StagedId, bool with_history, bool sees_any_queue)>
    kReadJob{"job_read",
             "select * from queen.job_v2($1, $2, $3, $4, $7, $8) j "
             "left join queen.job_payload_v1("
             "$1, $2, case when $5 and (j.finished or not $4) then j.job end) p on true "
             "where not queen.is_job_staged_v1($1, $2, $6)",
             {.lane = Lane::pop, .repeat = Repeat::once}};
const Query<std::optional<FreedPartition>(Tenant, Text queue, Text id)> kCancelJob{
    "job_cancel",
    "select c.* from (select) one left join queen.cancel_job_v1($1, $2, $3) c on "
    "true" QUEEN_REPLICATED,
    {.lane = Lane::ack}};
const Query<std::optional<RetriedJob>(Tenant, Text queue, Text id)> kRetryJob{
    "job_retry",
    "select * from queen.retry_job_v1($1, $2, $3)" QUEEN_REPLICATED,
    {.lane = Lane::ack}};
const Query<std::optional<MendedJob>(Tenant, Text queue, Text id, std::span<const std::string>)>
    kMendJob{"job_mend",
             "select * from queen.mend_waiting_job_v1($1, $2, $3, $4)" QUEEN_REPLICATED,
             {.lane = Lane::ack}};
const Query<std::optional<RescheduledJob>(Tenant, Text queue, Text id, DueTime)> kRescheduleJob{
    "job_reschedule",
    "select * from queen.reschedule_job_v1($1, $2, $3, $4, $5)" QUEEN_REPLICATED,
    {.lane = Lane::ack}};
const Query<bool()> kForgetStep{"forget_step", "select queen.forget_step_v1()"};

/// A client would take a missing result for null, so only the other values may be left out.
Result<std::string> with_values(Engine& engine, JobName job, JobRow row) {
    row.json = with_readable_errors(std::move(row.json), engine.encryption.cipher());
    const auto add = [&row](std::string_view name, const std::string& value) {
        row.json.insert(row.json.size() - 1, ", \"" + std::string(name) + "\": " + value);
    };
    if (auto& [bytes, encrypted] = row.result; bytes) {
        if (const auto clear = decrypt_value(engine, job, *bytes, encrypted); !clear) {
            return fail(clear.error());
        }
        add("result", *bytes);
    }
    if (auto& [bytes, encrypted] = row.progress;
        bytes && decrypt_value(engine, job, *bytes, encrypted)) {
        add("progress", *bytes);
    }
    PayloadReader payloads(engine.encryption.cipher());
    if (const auto content = payloads.read(row.payload)) {
        add("data", std::string(content->payload));
    }
    return std::move(row.json);
}

void announce_freed(Engine& engine, JobName job, const FreedPartition& partition) {
    if (partition.name) {
        engine.announcer.freed(job.tenant, job.queue, *partition.name, partition.id,
                               kQueueModeGroup, false);
    }
}

Task<Result<void>> replay_job(Engine& engine, JobName job, Uuid dead_letter) {
    if (!dead_letter.known()) {
        co_return fail(Errc::conflict, "the job is dead, and has no dead letter, so no command can "
                                       "run it again; enqueue a new job");
    }
    const ReplayTarget target;
    const Replay replay = co_await engine.replayer.replay(job.tenant, dead_letter, target);
    // Without an error, this or a concurrent call has replayed it.
    co_return replay.error.message.empty() ? Result<void>() : fail(replay.error);
}

} // namespace

Task<Result<std::string>> read_job(Engine& engine, JobName job, JobRead read,
                                   std::stop_token stop) {
    const SteadyTime start = engine.clock.now();
    const SteadyTime end = start + read.wait;
    bool waits = read.wait.count() > 0;
    const auto bind = [&](StagedId staged) {
        return kReadJob(job.tenant, job.queue, job.id, waits, read.with_payload, staged,
                        read.with_history, read.sees_any_queue);
    };
    for (bool awaits_relay = read.awaits_relay;; awaits_relay = false) {
        std::optional<JobRow> row;
        if (awaits_relay) {
            QUEEN_TRY(row, run_when_relayed<std::optional<JobRow>>(engine, job, bind));
        } else {
            QUEEN_TRY(row, engine.database.run(bind(std::nullopt).owned_by(job.tenant)));
        }
        if (!row) {
            co_return no_such_job();
        }
        if (row->finished || !waits) {
            co_return with_values(engine, job, std::move(*row));
        }
        const SteadyTime now = engine.clock.now();
        const auto pause =
            std::clamp<Nanoseconds>((now - start) / 4, kFirstJobPause, kLongestJobPause);
        waits =
            co_await sleep_until(engine.ticker, engine.workers, std::min(now + pause, end), stop);
        waits = waits && now + pause < end && !engine.stopping.stop_requested();
    }
}

Task<Result<std::string>> cancel_job(Engine& engine, JobName job) {
    QUEEN_TRY(const auto freed,
              engine.database.run(kCancelJob(job.tenant, job.queue, job.id).owned_by(job.tenant)));
    announce_freed(engine, job, freed.value_or(FreedPartition{}));
    co_return co_await read_job(engine, job);
}

std::unexpected<Error> reject_retry(const std::string& state) {
    const std::string refusal = "a job that is " + state + " cannot be retried; ";
    if (state == "running") {
        return fail(Errc::conflict,
                    refusal + "retry it once this attempt has failed, or cancel it");
    }
    if (state == "suspended") {
        return fail(Errc::conflict,
                    refusal + "send the signal or message that it waits for, or cancel it. A "
                              "signal with the name of a sleep ends that sleep");
    }
    if (state == "scheduled" || state == "waiting") {
        return fail(Errc::conflict, "this job is " + state +
                                        ", and only one that is dead or waits for a retry can "
                                        "forget steps; repeat this once it has failed");
    }
    if (state == "expired") {
        return fail(Errc::conflict, "the job's lease has expired, and its worker may still save "
                                    "steps; forget them once its next attempt has failed");
    }
    if (state == "dead") {
        return fail(Errc::conflict, "the job has just died; repeat this request");
    }
    return fail(Errc::conflict, refusal + "no command runs it again, so enqueue a new job");
}

Task<Result<std::string>> mend_waiting_job(Engine& engine, JobName job,
                                           std::span<const std::string> steps) {
    QUEEN_TRY(
        const auto mended,
        engine.database.run(kMendJob(job.tenant, job.queue, job.id, steps).owned_by(job.tenant)));
    if (!mended) {
        co_return no_such_job();
    }
    if (mended->obstacle) {
        co_return reject_retry(*mended->obstacle);
    }
    if (mended->unknown_step) {
        co_return no_such_step(*mended->unknown_step);
    }
    engine.timers.notify_driver_in({});
    announce_freed(engine, job, mended->partition);
    co_return co_await read_job(engine, job);
}

Task<Result<std::string>> retry_job(Engine& engine, JobName job) {
    QUEEN_TRY(const auto retried,
              engine.database.run(kRetryJob(job.tenant, job.queue, job.id).owned_by(job.tenant)));
    if (!retried) {
        co_return no_such_job();
    }
    if (retried->state == "scheduled") {
        engine.timers.notify_driver_in({});
    } else if (retried->state == "dead") {
        QUEEN_CHECK(replay_job(engine, job, retried->dead_letter));
    } else if (retried->state != "retrying" && retried->state != "waiting") {
        co_return reject_retry(retried->state);
    }
    announce_freed(engine, job, retried->partition);
    co_return co_await read_job(engine, job);
}

Task<Result<std::string>> reschedule_job(Engine& engine, JobName job, DueTime due) {
    QUEEN_TRY(const auto moved,
              engine.database.run(
                  kRescheduleJob(job.tenant, job.queue, job.id, due).owned_by(job.tenant)));
    if (!moved) {
        co_return no_such_job();
    }
    if (moved->obstacle) {
        co_return fail(Errc::conflict,
                       "a job that is " + *moved->obstacle + " cannot be rescheduled");
    }
    engine.timers.notify_driver_in(std::chrono::milliseconds(moved->due_in_ms));
    announce_freed(engine, job, moved->partition);
    co_return co_await read_job(engine, job);
}

Task<Result<bool>> forget_expired(Database& database) {
    return database.run(kForgetStep());
}

} // namespace queen::broker
