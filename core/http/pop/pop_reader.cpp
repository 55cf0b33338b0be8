#include "http/pop/pop_reader.hpp"

#include "base/text/text.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/request_names.hpp"
#include "model/names.hpp"

#include <queen/plugin/candidates.hpp>

#include <algorithm>
#include <limits>
#include <set>
#include <string>

namespace queen::http {
namespace {

using std::chrono::milliseconds;

constexpr std::int32_t kMaxGatherMs = 1000;

// Clients report a rejected pop as an empty one, so a number out of range is not an error.
Result<std::optional<std::int32_t>> clamped(const Query& query, std::string_view name,
                                            std::int32_t min, std::int32_t max) {
    const auto text = query.text(name);
    if (!text) {
        return fail(text.error());
    }
    if (!*text) {
        return std::nullopt;
    }
    const auto number = parse_int(**text);
    if (!number) {
        return fail(not_allowed(name, "a whole number", **text));
    }
    return static_cast<std::int32_t>(std::clamp<std::int64_t>(*number, min, max));
}

Result<void> read_numbers(const Query& query, const settings::Settings& settings,
                          broker::PopRequest& request) {
    const auto batch = clamped(query, "batch", 1, kMaxBatch);
    const auto partitions = clamped(query, "partitions", 1, kMaxPartitions);
    const auto lease = clamped(query, "leaseSeconds", 0, kMaxLeaseSeconds);
    const auto timeout = clamped(query, "timeout", 0, std::numeric_limits<std::int32_t>::max());
    const auto gather = clamped(query, "gather", 0, kMaxGatherMs);
    const auto deliveries =
        clamped(query, "maxDeliveries", 0, std::numeric_limits<std::int32_t>::max());
    for (const auto* number : {&batch, &partitions, &lease, &timeout, &gather, &deliveries}) {
        if (!*number) {
            return fail(number->error());
        }
    }
    request.batch = batch->value_or(static_cast<std::int32_t>(settings.pop.default_batch));
    // Of a group that conflates each message comes from another partition.
    request.partitions = partitions->value_or(
        request.conflation.value_or(false) ? std::min(request.batch, broker::kMostChosenPartitions)
                                           : 1);
    if (request.autopilot) {
        request.autopilot = broker::Autopilot{
            .batch = !*batch,
            .partitions = !*partitions && request.shape != broker::PopRequest::Shape::pinned};
    }
    request.lease_seconds = lease->value_or(0);
    request.max_deliveries = deliveries->value_or(0);
    request.timeout = *timeout ? milliseconds{**timeout} : settings.pop.default_timeout;
    request.timeout = std::min(request.timeout, settings.limits.max_wait);
    request.gather = milliseconds{gather->value_or(0)};
    return {};
}

Result<void> read_switches(const Query& query, broker::PopRequest& request) {
    const auto auto_ack = query.boolean("autoAck");
    if (!auto_ack) {
        return fail(auto_ack.error());
    }
    request.auto_ack = auto_ack->value_or(false);
    const auto wait = query.boolean("wait");
    if (!wait) {
        return fail(wait.error());
    }
    request.wait = wait->value_or(false);
    const auto conflation = query.boolean("conflation");
    if (!conflation) {
        return fail(conflation.error());
    }
    request.conflation = *conflation;
    const auto autopilot = query.boolean("autopilot");
    if (!autopilot) {
        return fail(autopilot.error());
    }
    // A discovery spans queues, and nothing tells what is ready in all of them.
    if (autopilot->value_or(false) && request.shape != broker::PopRequest::Shape::discovery) {
        request.autopilot = broker::Autopilot{};
    }
    return {};
}

Result<void> read_group_and_subscription(const Query& query, const settings::Settings& settings,
                                         broker::PopRequest& request) {
    const auto group = query.text("consumerGroup");
    if (!group) {
        return fail(group.error());
    }
    auto name = read_group(group->value_or(std::string_view()));
    if (!name) {
        return fail(name.error());
    }
    request.group = std::move(*name);
    const auto mode = query.text("subscriptionMode");
    if (!mode) {
        return fail(mode.error());
    }
    const auto from = query.text("subscriptionFrom");
    if (!from) {
        return fail(from.error());
    }
    const auto subscription =
        parse_subscription(mode->value_or(std::string_view()), from->value_or(std::string_view()),
                           settings.pop.default_subscription);
    if (!subscription) {
        return fail(subscription.error());
    }
    // Queue mode begins at everything retained, whatever the parameters say.
    request.subscription = request.group == kQueueModeGroup ? Subscription{} : *subscription;
    return {};
}

Result<void> read_name(const Query& query, std::string_view parameter, std::string& name) {
    const auto text = query.text(parameter);
    if (!text) {
        return fail(text.error());
    }
    auto read = read_label(parameter, text->value_or(std::string_view()));
    if (!read) {
        return fail(read.error());
    }
    name = std::move(*read);
    return {};
}

Result<void> check_consumer_labels(std::string_view text) {
    constexpr std::size_t kMaxLabels = 8;
    std::set<std::string_view> names;
    bool valid = !text.ends_with(',');
    plugin::Labels{text}.visit([&](std::string_view name, std::string_view value) {
        valid = valid && !name.empty() && !value.empty() && !value.contains('=') &&
                names.insert(name).second;
    });
    if (!valid || names.size() > kMaxLabels || std::ranges::count(text, '=') != std::ssize(names)) {
        return fail(
            Errc::invalid_argument,
            "consumerLabels must be up to 8 labels with distinct names, such as gpu=yes,region=eu");
    }
    return {};
}

Result<void> read_consumer(const Query& query, broker::PopRequest& request) {
    return read_name(query, "consumerId", request.consumer_id)
        .and_then([&] { return read_name(query, "consumerLabels", request.consumer_labels); })
        .and_then([&] { return check_consumer_labels(request.consumer_labels); });
}

Result<void> read_labels(const Query& query, broker::PopRequest& request) {
    return read_name(query, "namespace", request.ns).and_then([&] {
        return read_name(query, "task", request.task);
    });
}

} // namespace

Result<broker::PopRequest> read_pop(const PopTarget& target, const Query& query,
                                    const settings::Settings& settings) {
    broker::PopRequest request;
    request.shape = target.shape;
    request.tenant = target.tenant;
    request.queue = target.queue;
    request.partition = target.partition;
    if (auto ok = read_switches(query, request); !ok) { // before the numbers, which depend on them
        return fail(ok.error());
    }
    if (auto ok = read_numbers(query, settings, request); !ok) {
        return fail(ok.error());
    }
    if (auto ok = read_group_and_subscription(query, settings, request); !ok) {
        return fail(ok.error());
    }
    if (auto ok = read_consumer(query, request); !ok) {
        return fail(ok.error());
    }
    if (request.shape == broker::PopRequest::Shape::discovery) {
        if (auto ok = read_labels(query, request); !ok) {
            return fail(ok.error());
        }
    }
    if (auto ok = check_fit(request.tenant, request.queue, request.group, request.partition); !ok) {
        return fail(ok.error());
    }
    if (request.timeout <= milliseconds{0}) {
        request.wait = false;
        request.timeout = milliseconds{0};
    }
    return request;
}

Result<broker::PopRequest> read_next_pop(BodyValue next, std::string_view tenant,
                                         std::string_view group,
                                         const settings::Settings& settings) {
    using Shape = broker::PopRequest::Shape;
    if (!next.is(json::Kind::object)) {
        return fail(Errc::invalid_argument, "next is not an object");
    }
    const BodyObject::Names names{
        "queue",           "partition",      "namespace",  "task",         "batch",
        "partitions",      "wait",           "timeout",    "leaseSeconds", "maxDeliveries",
        "consumerId",      "consumerLabels", "conflation", "autopilot",    "subscriptionMode",
        "subscriptionFrom"};
    BodyObject fields(next, names);
    Query::Parameters parameters{{"consumerGroup", std::string(group)}};
    for (const std::string_view name : names) {
        if (const BodyValue value = fields[name]; value.given()) {
            parameters.emplace_back(
                name, value.is(json::Kind::string) ? value.text() : std::string(value.bytes()));
        }
    }
    const bool pinned = fields["partition"].given();
    const bool named = pinned || fields["queue"].given();
    const std::string queue = named ? fields.check(read_queue(fields.required("queue"))) : "";
    const std::string partition =
        pinned ? fields.check(read_partition(fields.string("partition"))) : "";
    const Shape shape = pinned ? Shape::pinned : named ? Shape::wildcard : Shape::discovery;
    if (!named && !fields["namespace"].given() && !fields["task"].given()) {
        fields.reject("queue, namespace or task is required");
    }
    return fields.finish()
        .and_then([&] {
            return read_pop({shape, tenant, queue, partition}, Query(std::move(parameters)),
                            settings);
        })
        .transform_error([](Error error) {
            error.message.insert(0, "next: ");
            return error;
        });
}

} // namespace queen::http
