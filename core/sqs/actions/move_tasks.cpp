#include "base/text/base64.hpp"
#include "base/text/text.hpp"
#include "broker/queues/moves.hpp"
#include "sqs/actions/action.hpp"
#include "sqs/protocol/json_protocol.hpp"

#include <algorithm>
#include <cctype>

namespace queen::sqs {
namespace {

using broker::Move;

constexpr std::int64_t kMaxPerSecond = 500;
constexpr std::int64_t kMaxResults = 10;

Task<ApiResult<QueuePtr>> find_by_arn(Call& call, std::string_view parameter,
                                      std::string_view arn) {
    const auto name = queue_in_arn(arn);
    if (!name) {
        co_return fail(invalid_value(parameter, arn, "It is not the ARN of a queue."));
    }
    QUEEN_TRY(QueuePtr queue, call.find_queue(*name));
    if (!queue) {
        co_return fail(kResourceNotFound, "The resource that you specified for the " +
                                              std::string(parameter) + " parameter doesn't exist.");
    }
    co_return queue;
}

/// The same form as on AWS.
std::string task_handle(const Call& call, const Uuid& id, std::string_view source) {
    Value handle;
    handle.add_string("taskId", to_string(id));
    handle.add_string("sourceArn", arn_of(call.region, source));
    return to_base64(write_json(handle));
}

Response start_move(Call& call) {
    Input input(call.input);
    const auto source_arn = input.required("SourceArn");
    const auto destination_arn = input.string("DestinationArn").value_or("");
    const auto per_second = input.integer("MaxNumberOfMessagesPerSecond", 1, kMaxPerSecond);
    QUEEN_CHECK(input.status());
    if (destination_arn.empty() && call.allowed.limited()) { // a message can come from any queue
        co_return fail(kAccessDenied, "A key that is limited to some queues needs DestinationArn.");
    }
    QUEEN_TRY(const QueuePtr source, find_by_arn(call, "SourceArn", source_arn));
    const broker::QueueFilter filter{.redrive_queue = source->name};
    QUEEN_TRY(const auto origins, broker::queue_names(call.engine, call.tenant, filter));
    if (origins.empty()) {
        co_return fail(kInvalidParameterValue,
                       "Source queue must be configured as a Dead Letter Queue.");
    }
    Move move{.tenant = call.tenant,
              .source = source->name,
              .per_second = static_cast<std::int32_t>(per_second.value_or(0))};
    if (!destination_arn.empty()) {
        QUEEN_TRY(const QueuePtr destination, find_by_arn(call, "DestinationArn", destination_arn));
        if (destination->is_fifo() != source->is_fifo() || destination->name == source->name) {
            co_return fail(invalid_value("DestinationArn", destination_arn,
                                         "It must be another queue of the same type."));
        }
        if (source->is_encrypted() && !destination->is_encrypted()) {
            co_return fail(invalid_value("DestinationArn", destination_arn,
                                         "It must be encrypted, like the source queue."));
        }
        move.destination = destination->name;
    }
    QUEEN_TRY(const auto id, call.moves.start(std::move(move)));
    if (!id) {
        co_return fail(kInvalidParameterValue,
                       "There is already a task running. Only one active task is allowed for a "
                       "source queue arn at a given time.");
    }
    Value output;
    output.add_string("TaskHandle", task_handle(call, *id, source->name));
    co_return output;
}

void describe(Value& out, const Call& call, const Move& move) {
    std::string status = move.status;
    std::ranges::transform(status, status.begin(),
                           [](char c) { return static_cast<char>(std::toupper(c)); });
    out.add_string("Status", std::move(status));
    if (move.status == Move::kRunning) {
        out.add_string("TaskHandle", task_handle(call, move.id, move.source));
    }
    out.add_string("SourceArn", arn_of(call.region, move.source));
    if (!move.destination.empty()) {
        out.add_string("DestinationArn", arn_of(call.region, move.destination));
    }
    if (move.per_second > 0) {
        out.add_number("MaxNumberOfMessagesPerSecond", move.per_second);
    }
    out.add_number("ApproximateNumberOfMessagesMoved", move.moved);
    out.add_number("ApproximateNumberOfMessagesToMove", move.total);
    if (!move.failure.empty()) {
        out.add_string("FailureReason", move.failure == Move::kNoDestination
                                            ? std::string(kQueueDoesNotExist.code)
                                            : move.failure);
    }
    out.add_number("StartedTimestamp",
                   since_epoch<std::chrono::milliseconds>(move.started_at).count());
}

Response list_moves(Call& call) {
    Input input(call.input);
    const auto arn = input.required("SourceArn");
    const auto limit = input.integer("MaxResults", 1, kMaxResults).value_or(1);
    QUEEN_CHECK(input.status());
    QUEEN_TRY(const QueuePtr source, find_by_arn(call, "SourceArn", arn));
    QUEEN_TRY(auto moves, call.moves.list(call.tenant, source->name));
    moves.resize(std::min(moves.size(), static_cast<std::size_t>(limit)));
    Value output;
    Value& results = output.add("Results", Value::Kind::list);
    for (const Move& move : moves) {
        describe(results.add({}, Value::Kind::object), call, move);
    }
    co_return output;
}

Response cancel_move(Call& call) {
    Input input(call.input);
    const Value handle =
        read_json(from_base64(input.required("TaskHandle")).value_or("")).value_or(Value{});
    QUEEN_CHECK(input.status());
    Input fields(handle);
    const auto id = parse_uuid(fields.required("taskId"));
    const auto arn = fields.required("sourceArn");
    if (!id || !fields.status()) {
        co_return fail(kInvalidParameterValue, "Value for parameter TaskHandle is invalid.");
    }
    QUEEN_TRY(const QueuePtr source, find_by_arn(call, "SourceArn", arn));
    QUEEN_TRY(const auto moves, call.moves.list(call.tenant, source->name));
    const auto move = std::ranges::find(moves, *id, &Move::id);
    if (move == moves.end()) {
        co_return fail(kResourceNotFound, "Task does not exist.");
    }
    if (move->status != Move::kRunning) {
        co_return fail(kUnsupportedOperation, "Only active tasks can be cancelled.");
    }
    QUEEN_CHECK(call.moves.cancel(*move));
    Value output;
    output.add_number("ApproximateNumberOfMessagesMoved", move->moved);
    co_return output;
}

constexpr Action kMoveTaskActions[] = {
    {"StartMessageMoveTask", auth::Level::read_write, Action::Target::chosen, start_move},
    {"ListMessageMoveTasks", auth::Level::read_only, Action::Target::chosen, list_moves},
    {"CancelMessageMoveTask", auth::Level::read_write, Action::Target::chosen, cancel_move},
};

} // namespace

std::span<const Action> move_actions() {
    return kMoveTaskActions;
}

} // namespace queen::sqs
