#include "broker/workflows/entities.hpp"

#include "broker/jobs/staged_statements.hpp"
#include "broker/push/encryption.hpp"
#include "broker/push/lost_race.hpp"
#include "broker/timers/delayed_message.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "broker/timers/timers.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

/// Of the senders that find no job, one starts it, and the others try again. A staged job or a
/// wrong guess of the queue's encryption takes another attempt.
constexpr int kStartAttempts = 4;

struct StartRow {
    bool stored;
    std::optional<std::string> error;
    bool started;
};

/// Does nothing, and returns no row, if the job is staged or the timer has the wrong encryption
/// mode.
const Query<std::optional<StartRow>(Tenant, TimerArgument, Text topic,
                                    std::optional<std::string> message_id, Bytea, bool encrypted)>
    kSendOrStart{"job_send_or_start",
                 "select * from queen.send_or_start_v1($1, $2, $3, $4, $5, $6)" QUEEN_REPLICATED
                 " and not queen.is_job_staged_v1($1, ($2).queue, ($2).job_id)"
                 " and queen.is_encrypted_v1($1, ($2).queue) = ($2).encrypted",
                 {.lane = Lane::push, .growth = Growth::data}};

Result<StartedMessage> announce_start(Engine& engine, const StartRow& row) {
    if (row.error) {
        return fail(Errc::conflict, *row.error);
    }
    engine.timers.notify_driver_in({});
    return StartedMessage{row.stored, row.started};
}

} // namespace

Task<Result<StartedMessage>> send_or_start(Engine& engine, JobName job, std::string_view topic,
                                           const JobMessage& message, const StartCall& start) {
    const Cipher* cipher = engine.encryption.cipher();
    const std::string value =
        cipher != nullptr ? cipher->seal(message.value) : std::string(message.value);
    const std::vector<std::string> queues{std::string(job.queue)};
    bool encrypts = engine.encryption.wanted(job.tenant, job.queue);
    for (int attempt = 1;; ++attempt) {
        TimerOp timer = timer_for(start.item, {});
        const std::span<TimerOp> timers(&timer, 1);
        if (!engine.timers.accepts(timers)) {
            engine.timers.count_rejected(metrics::TimerRefused::disabled);
            co_return fail(Errc::unavailable, "a start call needs timers, which are switched off");
        }
        QUEEN_CHECK(engine.timers.stage(timer, 0, encrypts));
        const auto arguments = timer_arguments(timers, start.producer);
        const auto result = co_await engine.database.run(
            kSendOrStart(job.tenant, arguments.front(), topic, message.id, value, cipher != nullptr)
                .owned_by(job.tenant));
        if (result && *result) {
            co_return announce_start(engine, **result);
        }
        if (!result && (!lost_a_race(result.error()) || attempt == kStartAttempts)) {
            co_return fail(result.error());
        }
        if (attempt == kStartAttempts) {
            co_return fail(Errc::transient, "the job or its queue keeps changing; try again");
        }
        QUEEN_CHECK(await_staged_job(engine, job));
        QUEEN_TRY(const auto modes, engine.encryption.look_up(engine.database, job.tenant, queues));
        encrypts = modes.at(0);
    }
}

} // namespace queen::broker
