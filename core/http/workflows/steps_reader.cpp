#include "http/workflows/steps_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/produce/delayed_push.hpp"
#include "http/ack/ack_fields.hpp"
#include "http/jobs/job_options.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/message_headers.hpp"
#include "http/parsing/request_names.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace queen::http {
namespace {

using broker::StepRequest;
using std::chrono::milliseconds;

constexpr std::size_t kMaxStepItems = 1'000, kMaxWaitSignals = 100;
constexpr std::size_t kMaxStepBytes = std::size_t{1} << 20, kMaxSignalBytes = std::size_t{64} << 10;
constexpr std::size_t kMaxReasonBytes = std::size_t{4} << 10, kMaxTypesBytes = std::size_t{2} << 20;

std::string_view read_step_value(BodyObject& fields, std::size_t max_bytes) {
    if (fields["value"].bytes().size() > max_bytes) {
        fields.reject(formatted("a value must not exceed {} bytes", max_bytes));
    }
    return fields["value"].exists() ? fields["value"].bytes() : "null";
}

std::string read_step_name(BodyObject& fields, std::string_view field = "name") {
    std::string name = fields.required(field);
    fields.check(check_name(field, name));
    return name;
}

std::optional<std::string> read_parent_step(BodyObject& fields) {
    return fields["parent"].given() ? std::optional(read_step_name(fields, "parent"))
                                    : std::nullopt;
}

std::optional<milliseconds> read_step_time(BodyObject& fields, std::string_view field) {
    if (!fields[field].given()) {
        return std::nullopt;
    }
    const milliseconds time(fields[field].integer().value_or(-1));
    if (time.count() < 0 || time > broker::kLongestWait) {
        fields.reject(std::string(field) +
                      " must be a whole number from 0 to 316224000000, which is ten years");
    }
    return time;
}

std::int32_t read_step_count(BodyObject& fields, std::string_view field) {
    const std::int64_t count = fields[field].given() ? fields[field].integer().value_or(-1) : 0;
    if (count < 0 || count > std::numeric_limits<std::int32_t>::max()) {
        fields.reject(std::string(field) + " must be a whole number, 0 or more");
    }
    return static_cast<std::int32_t>(count);
}

StepRequest read_fence(BodyObject& fields) {
    StepRequest request{.partition_id = fields.uuid("partitionId"),
                        .lease = read_lease_id(fields.required("leaseId")),
                        .parent = read_parent_step(fields)};
    const auto offset = read_ack_offset(fields);
    if (!offset) {
        fields.reject("offset is required");
    }
    request.offset = offset.value_or(Offset{-1});
    return request;
}

Result<broker::StepWait> read_step_wait(BodyValue value) {
    BodyObject fields(value, {"name", "parent", "signals", "timeoutMs", "until", "sleep", "join",
                              "stop", "topics"});
    broker::StepWait wait{.name = read_step_name(fields),
                          .kind = fields.boolean("join", false)    ? "join"
                                  : fields.boolean("sleep", false) ? "sleep"
                                                                   : "wait",
                          .parent = read_parent_step(fields),
                          .wait_ms = read_step_time(fields, "timeoutMs")};
    if (fields.boolean("stop", false) && std::exchange(wait.kind, "stop") != "join") {
        fields.reject("stop needs join");
    }
    fields.each("signals", kMaxWaitSignals, [&](BodyValue name) {
        return check_name("a signal", wait.signals.emplace_back(name.text()));
    });
    if (fields["topics"].given()) {
        const bool is_plain = wait.kind == "wait" && wait.signals.empty();
        wait.kind = "receive";
        fields.each("topics", kMaxWaitSignals, [&](BodyValue name) {
            return check_name("a topic", wait.signals.emplace_back(name.text()));
        });
        if (!is_plain || wait.signals.empty()) {
            fields.reject("topics must not be empty, or combined with signals, sleep or join");
        }
    }
    if (fields["until"].given()) {
        wait.until = parse_time(fields["until"].text());
        if (!wait.until || wait.wait_ms) {
            fields.reject("until must be an ISO 8601 time, and cannot be combined with timeoutMs");
        }
    }
    return fields.finish(std::move(wait));
}

void read_save(BodyObject& fields, StepRequest& request) {
    request.kind = fields["kind"].given() ? fields.string("kind") : "step";
    if (request.kind == "attempt") {
        request.attempts = read_step_count(fields, "attempts");
    } else if (request.kind != "step" && request.kind != "failure" && request.kind != "abandoned" &&
               request.kind != "unstorable" && request.kind != "interrupted") {
        fields.reject("kind must be step, failure, abandoned, attempt, unstorable or interrupted");
    }
    request.value =
        read_step_value(fields, request.kind == "unstorable" ? kMaxReasonBytes : kMaxStepBytes);
    if (const BodyValue types = fields["types"]; types.given()) {
        if (!types.is(json::Kind::object) || types.bytes().size() > kMaxTypesBytes) {
            fields.reject("types must be an object of at most 2 MiB");
        }
        request.types = types.bytes();
    }
    request.duration = read_step_time(fields, "durationMs");
    request.renews = fields.boolean("renew", false);
}

Result<StepRequest> read_step_request(BodyValue item) {
    BodyObject fields(item, {"partitionId", "offset", "leaseId", "op", "name", "value", "timeoutMs",
                             "kind", "parent", "durationMs", "renew", "attempts", "waits",
                             "suspend", "forget", "compensates", "priority", "types"});
    const std::string op = fields.string("op");
    StepRequest request = read_fence(fields);
    request.kind = op;
    request.wait = read_step_time(fields, "timeoutMs");
    if (op == "save") {
        read_save(fields, request);
    } else if (op == "progress") {
        request.value = read_step_value(fields, kMaxSignalBytes);
    } else if (op == "await") {
        request.kind = fields.boolean("suspend", false) ? "suspend" : op;
        request.priority = std::min(read_step_count(fields, "priority"), kMaxPriority);
        fields.each("waits", kMaxStepItems, [&](BodyValue value) {
            return read_step_wait(value).transform(
                [&](broker::StepWait wait) { request.waits.push_back(std::move(wait)); });
        });
    } else if (op == "continue") {
        request.value = read_step_value(fields, kMaxStepBytes);
        request.wait = milliseconds(0);
    } else if (op == "fail") {
        request.kind = fields.boolean("forget", false) ? "forget" : op;
    } else if (op == "hook") {
        request.kind = fields.boolean("compensates", false) ? "compensate" : op;
    } else if (op != "release") {
        fields.reject("op must be save, progress, await, continue, release, fail or hook");
    }
    if (op != "progress" && op != "await" && op != "continue") {
        request.name = read_step_name(fields);
    }
    return fields.finish(std::move(request));
}

} // namespace

Result<std::vector<StepRequest>> read_step_requests(std::string_view body) {
    BodyObject root(body, {"items"});
    std::vector<StepRequest> requests;
    if (!root["items"].given()) {
        root.reject("items is required");
    }
    root.each("items", kMaxStepItems, [&](BodyValue item) {
        return read_step_request(item).transform(
            [&](StepRequest request) { requests.push_back(std::move(request)); });
    });
    return root.finish(std::move(requests));
}

Result<broker::ChildrenPart> read_children_part(std::string_view body,
                                                const broker::PushRequest& children) {
    BodyObject fields(body, {"partitionId", "offset", "leaseId", "name", "parent", "first", "list",
                             "last", "timeoutMs", "cancelOnTimeout", "owned", "requiresAll"});
    broker::ChildrenPart part{read_fence(fields), {}, read_step_count(fields, "first")};
    part.parent.name = read_step_name(fields);
    part.parent.wait = read_step_time(fields, "timeoutMs");
    if (fields["list"].given()) {
        part.parent.kind = fields.boolean("cancelOnTimeout", false) ? "cancel_on_timeout" : "";
        part.parent.requires_all = fields.boolean("requiresAll", false);
        part.list = fields.uuid("list");
        part.last = fields.boolean("last", false);
        if (!part.list->known()) {
            fields.reject("list must not be all zeros");
        }
    }
    if (fields.boolean("owned", false) &&
        (std::exchange(part.parent.kind, "owned").empty() || part.first != 0 || !part.last ||
         children.items.size() != 1)) {
        fields.reject("owned needs cancelOnTimeout, and a complete list of one child");
    }
    if ((children.items.empty() && !part.last) || children.items.size() > kMaxStepItems) {
        fields.reject("items must have 1 to 1000 children");
    } else if (std::ranges::any_of(children.items, broker::is_delayed)) {
        fields.reject("a child cannot be delayed or debounced; let it sleep instead");
    }
    return fields.finish(std::move(part));
}

Result<std::string_view> read_signal_value(std::string_view body) {
    BodyObject fields(body.empty() ? "{}" : body, {"value"});
    return fields.finish(read_step_value(fields, kMaxSignalBytes));
}

Result<broker::JobMessage> read_job_message(std::string_view body) {
    BodyObject fields(body.empty() ? "{}" : body, {"id", "value"});
    broker::JobMessage message{{}, read_step_value(fields, kMaxSignalBytes)};
    if (fields["id"].given()) {
        message.id = read_step_name(fields, "id");
    }
    return fields.finish(std::move(message));
}

Result<broker::PushItem> read_start_call(std::string_view body, const broker::JobName& job,
                                         RequestCheck* check) {
    constexpr std::string_view kOnce = "$once:";
    const BodyObject root(body, {"start"});
    if (!root["start"].is(json::Kind::object)) {
        return fail(Errc::invalid_argument, "start must be an object");
    }
    JobOptionReader options(check);
    BodyObject fields(root["start"], {"payload", "partition", "headers", "transactionId"},
                      options.collector());
    broker::PushItem item{.queue = std::string(job.queue),
                          .partition = fields.string("partition"),
                          .payload = fields["payload"].bytes(),
                          .headers = fields.check(read_headers(fields["headers"].bytes()))};
    item.partition = item.partition.empty() ? kDefaultPartition : item.partition;
    fields.check(check_name("partition", item.partition));
    fields.check(check_fit(job.tenant, job.queue, {}, item.partition));
    fields.check(options.read(item));
    if (!fields["payload"].exists() || item.payload.size() > kMaxStepBytes) {
        fields.reject("start needs a payload of at most 1 MiB");
    } else if (broker::is_delayed(item)) {
        fields.reject("a start call cannot be delayed or debounced; let the job sleep instead");
    } else if (fields.string("transactionId").starts_with(kOnce)) {
        fields.reject("a start call must be able to reuse its job id");
    }
    item.job.id = job.id;
    return fields.finish(std::move(item));
}

} // namespace queen::http
