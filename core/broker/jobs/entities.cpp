#include "broker/jobs/entities.hpp"

#include "broker/push/encryption.hpp"
#include "broker/push/lost_race.hpp"
#include "broker/timers/delayed_message.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "broker/timers/timers.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

/// Of the senders that find no job, one starts it, and the others try again.
constexpr int kStartAttempts = 3;

struct StartRow {
    bool stored;
    std::optional<std::string> error;
    bool started;
};

const Query<StartRow(Tenant, TimerArgument, Text topic, std::optional<std::string> message_id,
                     Bytea, bool encrypted)>
    kSendOrStart{"job_send_or_start",
                 "select * from queen.send_or_start_v1($1, $2, $3, $4, $5, $6)" QUEEN_REPLICATED,
                 {.lane = Lane::push, .growth = Growth::data}};

} // namespace

Task<Result<StartedMessage>> send_or_start(Engine& engine, std::string_view tenant,
                                           std::string_view topic, const JobMessage& message,
                                           const StartCall& start) {
    TimerOp timer = timer_for(start.item, {});
    const std::span<TimerOp> timers(&timer, 1);
    if (!engine.timers.accepts(timers)) {
        engine.timers.count_rejected(metrics::TimerRefused::disabled);
        co_return fail(Errc::unavailable, "a start call needs timers, which are switched off");
    }
    QUEEN_CHECK(engine.timers.stage(tenant, timers));
    const auto arguments = timer_arguments(timers, start.producer);
    const Cipher* cipher = engine.encryption.cipher();
    const std::string value =
        cipher != nullptr ? cipher->seal(message.value) : std::string(message.value);
    for (int attempt = 1;; ++attempt) {
        QUEEN_AWAIT(const auto row,
                    engine.database.run(kSendOrStart(tenant, arguments.front(), topic, message.id,
                                                     value, cipher != nullptr)
                                            .owned_by(tenant)));
        if (row && row->error) {
            co_return fail(Errc::conflict, row->error.value());
        }
        if (row) {
            engine.timers.notify_driver_in({});
            co_return StartedMessage{row->stored, row->started};
        }
        if (!lost_a_race(row.error()) || attempt == kStartAttempts) {
            co_return fail(row.error());
        }
    }
}

} // namespace queen::broker
