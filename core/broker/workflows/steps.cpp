#include "broker/workflows/steps.hpp"

#include "base/json/json.hpp"
#include "broker/ack/cursor_acks.hpp"
#include "broker/ack/failed_messages.hpp"
#include "broker/ack/logged_acks.hpp"
#include "broker/jobs/staged_statements.hpp"
#include "broker/jobs/stored_value.hpp"
#include "broker/pop/held_messages.hpp"
#include "broker/pop/pop.hpp"
#include "broker/push/encryption.hpp"
#include "broker/statistics/event_reporter.hpp"
#include "broker/timers/timers.hpp"
#include "broker/workflows/step_argument.hpp"
#include "model/headers.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <deque>

namespace queen::broker {
namespace {

using namespace store;

/// The libraries store the start of an at-most-once job as an attempt, although nothing has failed.
constexpr std::string_view kStartRecord = "$start";

struct StepRow {
    std::size_t n; ///< of the request, from 1
    StepResult result;
    std::optional<AckEffect> ack;
};
/// A row for each record, because a connection keeps a buffer of the size of its largest row.
struct RecordRow {
    std::int64_t bytes;
    std::optional<std::string> waits_for, failed_step;
    std::vector<FanOut> fan_outs; ///< in the first row, like the next member
    SagaFacts saga;
    OutputFacts output;
    std::optional<StepRecord> record;
};
struct TaskOfJob {
    std::string queue, task;
};
struct Signalled {
    bool stored;
    std::optional<std::string> error;
};

const Query<std::vector<StepRow>(Tenant, std::vector<StepArgument>)> kWriteSteps{
    "write_steps",
    "select * from queen.write_steps_v3($1, $2)" QUEEN_REPLICATED,
    {.lane = Lane::ack, .growth = Growth::dead_letters}};
const Query<std::optional<TaskOfJob>(Uuid partition, Offset)> kTaskOfJob{
    "task_of_job", "select * from queen.task_of_job_v1($1, $2)", {.lane = Lane::ack}};
const Query<bool(Tenant, Uuid partition)> kIsPartitionEncrypted{
    "is_partition_encrypted",
    "select queen.is_partition_encrypted_v1($1, $2)",
    {.lane = Lane::ack, .repeat = Repeat::once}};
const Query<std::optional<Signalled>(Tenant, Text queue, Text id, Text name, Bytea, bool encrypted,
                                     StagedId)>
    kSignalJob{"job_signal",
               "select * from queen.signal_job_v1($1, $2, $3, $4, $5, $6)" QUEEN_REPLICATED
               " and not queen.is_job_staged_v1($1, $2, $7)",
               {.lane = Lane::ack, .growth = Growth::data}};
const Query<std::optional<Signalled>(Tenant, Text queue, Text id, Text topic,
                                     std::optional<std::string> message_id, Bytea, bool encrypted,
                                     StagedId)>
    kSendToJob{"job_send",
               "select * from queen.send_to_job_v1($1, $2, $3, $4, $5, $6, $7)" QUEEN_REPLICATED
               " and not queen.is_job_staged_v1($1, $2, $8)",
               {.lane = Lane::ack, .growth = Growth::data}};
const Query<std::vector<RecordRow>(Tenant, Text queue, Text id, std::optional<Uuid> uid,
                                   std::int64_t max_bytes, StagedId, bool for_replay)>
    kReadSteps{"job_steps",
               R"sql(
select bytes, j.waits_for, j.failed_step, f.fan_outs, j.holder_cancelled is true,
       coalesce(j.restarts, 0), coalesce(f.forgotten::text, ''), f.uncertain, f.timed_out,
       coalesce(f.unread::text, ''), o.has_log is true, coalesce(o.saved_bytes, 0), r.record
from queen.job_step_bytes_v1($1, $2, $3, $4, $7) bytes
left join queen.job_output_v1($1, $2, $3, $4) o on true
left join lateral (select * from queen.job_steps_v4($1, $2, $3, $4, $7) where bytes <= $5 offset 0) j on true
left join lateral (select generate_subscripts(j.records, 1), unnest(j.records)) r (n, record) on true
left join lateral (select j.fan_outs, j.forgotten, j.uncertain, j.timed_out, j.unread
                   where coalesce(r.n, 1) = 1 offset 0) f on true
where not queen.is_job_staged_v1($1, $2, $6))sql",
               {.lane = Lane::pop, .repeat = Repeat::once}};

Result<void> decrypt_records(Engine& engine, JobName job, std::vector<StepRecord>& records) {
    for (StepRecord& record : records) {
        if (auto clear = decrypt_value(engine, job, record.value, record.encrypted); !clear) {
            return clear;
        }
    }
    return {};
}

/// @return whether the signal or message was stored
Result<bool> wake_receiver(Engine& engine, const std::optional<Signalled>& signalled) {
    if (!signalled || signalled->error) {
        return signalled ? fail(Errc::conflict, *signalled->error) : no_such_job();
    }
    engine.timers.notify_driver_in({});
    return signalled->stored;
}

/// One call of write_steps().
class StepBatch {
public:
    StepBatch(Engine& engine, std::string_view tenant, std::span<const StepRequest> requests)
        : engine_(engine), tenant_(tenant), requests_(requests),
          results_(requests.size(), {"lost"}) {}

    Task<Result<std::vector<StepResult>>> run() {
        for (std::size_t i = 0; i < requests_.size(); ++i) {
            QUEEN_CHECK(prepare(i));
        }
        QUEEN_TRY(auto rows,
                  engine_.database.run(kWriteSteps(tenant_, arguments_).owned_by(tenant_)));
        for (StepRow& row : rows) {
            read(row);
        }
        for (std::size_t i = 0; i < requests_.size(); ++i) {
            if (requests_[i].kind == "attempt" && requests_[i].name != kStartRecord &&
                results_[i].status == "saved") {
                std::ignore = co_await count_failure(requests_[i]);
            }
        }
        co_return std::move(results_);
    }

private:
    using Message = HeldMessages::Message;

    Task<Result<void>> prepare(std::size_t i) {
        const StepRequest& request = requests_[i];
        StepArgument argument = step_argument(request);
        if (request.may_suspend()) { // SQL cannot read the message for its timer
            QUEEN_TRY(auto found, read_message(request));
            if (!found) {
                co_return {};
            }
            const Message& message = messages_.emplace_back(std::move(*found));
            argument.value = message.payload;
            argument.encrypted = message.encrypted;
            argument.message_id = message.id;
            argument.producer = message.producer_sub;
            if (request.kind == "continue") {
                QUEEN_TRY(const bool is_replaced, replace_payload(i, message, argument));
                if (!is_replaced) {
                    co_return {};
                }
            }
        } else if (const Cipher* cipher = engine_.encryption.cipher()) { // as for a result
            argument.value = sealed_.emplace_back(cipher->seal(request.value));
            argument.encrypted = true;
        }
        arguments_.push_back(std::move(argument));
        positions_.push_back(i);
        co_return {};
    }

    /// @return nullopt if the message is deleted or unreadable
    Task<Result<std::optional<Message>>> read_message(const StepRequest& request) {
        if (auto held = engine_.pop.held_messages().take(
                {std::string(request.lease), request.partition_id, request.offset})) {
            co_return held;
        }
        const FailedMessages::Wanted wanted{{request.partition_id, {request.offset}}};
        FailedMessages read;
        QUEEN_CHECK(read.read(engine_.segments, wanted));
        if (read.messages().empty()) {
            co_return std::nullopt;
        }
        const FailedMessage& stored = read.messages().front();
        co_return Message{stored.message_id, stored.producer_sub, std::string(stored.payload.text),
                          stored.encrypted};
    }

    /// Gives a continuation its payload, with the headers and the options of the job's message.
    /// @return false if the request has its result instead
    Task<Result<bool>> replace_payload(std::size_t i, const Message& message,
                                       StepArgument& argument) {
        std::string stored = message.payload;
        if (const auto clear = decrypt_value(engine_, {}, stored, message.encrypted); !clear) {
            results_[i] = {std::string(kUndecryptableStep), clear.error().message};
            co_return false;
        }
        const Content content = detach_headers(stored);
        std::string next = attach_headers(requests_[i].value, content.headers, content.options);
        argument.encrypted = false;
        if (const Cipher* cipher = engine_.encryption.cipher()) {
            QUEEN_TRY(
                argument.encrypted,
                engine_.database.run(
                    kIsPartitionEncrypted(tenant_, requests_[i].partition_id).owned_by(tenant_)));
            next = argument.encrypted ? cipher->seal(next) : next;
        }
        argument.value = sealed_.emplace_back(std::move(next));
        co_return true;
    }

    /// A step that is retried by itself sends no ack that would count its failure.
    Task<Result<void>> count_failure(const StepRequest& attempt) {
        QUEEN_TRY(const auto job,
                  engine_.database.run(
                      kTaskOfJob(attempt.partition_id, attempt.offset).owned_by(tenant_)));
        const auto error = json::Document::parse(attempt.value);
        if (job && error) {
            const std::string_view type = error->root()["classes"].at(0).string();
            metrics::TaskBatch batch;
            batch[{job->task, check_name("errorType", type) ? type : ""}].failed = 1;
            engine_.events.tasks().add(tenant_, job->queue, batch);
        }
        co_return {};
    }

    void read(StepRow& row) {
        const std::size_t i = positions_.at(row.n - 1);
        const StepRequest& request = requests_[i];
        if (row.ack) {
            const LeasedCursor cursor{tenant_, request.partition_id, kQueueModeGroup,
                                      request.lease};
            announce_effect(engine_.announcer, nullptr, cursor, *row.ack);
            LoggedAcks logged(cursor);
            logged.add({.offset = request.offset}, false);
            logged.write(engine_.pop.deliveries(), *row.ack);
        }
        if (row.result.status == "suspended") {
            std::chrono::milliseconds due = request.wait.value_or(kLongestWait);
            for (const StepRecord& wait : row.result.records) {
                due = std::min(due, std::chrono::milliseconds(wait.remaining_ms));
            }
            engine_.timers.notify_driver_in(due);
        } else if (const auto clear = decrypt_records(engine_, {}, row.result.records); !clear) {
            row.result = {std::string(kUndecryptableStep), clear.error().message};
        }
        results_[i] = std::move(row.result);
    }

    Engine& engine_;
    const std::string_view tenant_;
    const std::span<const StepRequest> requests_;
    std::vector<StepResult> results_;
    std::vector<StepArgument> arguments_;
    std::vector<std::size_t> positions_; ///< of each argument in requests_
    std::deque<Message> messages_;
    std::deque<std::string> sealed_;
};

} // namespace

Task<Result<std::vector<StepResult>>> write_steps(Engine& engine, std::string_view tenant,
                                                  std::span<const StepRequest> requests) {
    StepBatch batch(engine, tenant, requests);
    co_return co_await batch.run();
}

Task<Result<bool>> signal_job(Engine& engine, JobName job, std::string_view name,
                              std::string_view value) {
    const Cipher* cipher = engine.encryption.cipher();
    const std::string bytes = cipher != nullptr ? cipher->seal(value) : std::string(value);
    const auto bind = [&](StagedId staged) {
        return kSignalJob(job.tenant, job.queue, job.id, name, bytes, cipher != nullptr, staged);
    };
    QUEEN_TRY(const auto signalled, run_when_relayed<std::optional<Signalled>>(engine, job, bind));
    co_return wake_receiver(engine, signalled);
}

Task<Result<bool>> send_to_job(Engine& engine, JobName job, std::string_view topic,
                               const JobMessage& message) {
    const Cipher* cipher = engine.encryption.cipher();
    const std::string bytes =
        cipher != nullptr ? cipher->seal(message.value) : std::string(message.value);
    const auto bind = [&](StagedId staged) {
        return kSendToJob(job.tenant, job.queue, job.id, topic, message.id, bytes,
                          cipher != nullptr, staged);
    };
    QUEEN_TRY(const auto sent, run_when_relayed<std::optional<Signalled>>(engine, job, bind));
    co_return wake_receiver(engine, sent);
}

Task<Result<Sized<JobSteps>>> read_steps(Engine& engine, JobName job, std::optional<Uuid> uid,
                                         bool for_replay, std::int64_t max_bytes) {
    const auto bind = [&](StagedId staged) {
        return kReadSteps(job.tenant, job.queue, job.id, uid, max_bytes, staged, for_replay);
    };
    QUEEN_TRY(auto rows, run_when_relayed<std::vector<RecordRow>>(engine, job, bind));
    if (rows.empty()) {
        co_return no_such_job();
    }
    RecordRow& first = rows.front();
    Sized<JobSteps> steps{first.bytes};
    if (steps.bytes <= max_bytes) {
        steps.value = {first.waits_for,           first.failed_step,     {},
                       std::move(first.fan_outs), std::move(first.saga), first.output};
        for (RecordRow& row : rows) {
            if (row.record) {
                steps.value->records.push_back(std::move(*row.record));
            }
        }
        QUEEN_CHECK(decrypt_records(engine, job, steps.value->records));
    }
    co_return std::move(steps);
}

} // namespace queen::broker
