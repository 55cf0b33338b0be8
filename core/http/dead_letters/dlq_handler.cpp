// Listing, purging and replaying dead letters.
#include "base/text/text.hpp"
#include "broker/dead_letters/bulk.hpp"
#include "http/messages/browsing.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/request_names.hpp"
#include "http/parsing/selection_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/queue_checks.hpp"
#include "http/routing/rejection.hpp"

namespace queen::http {
namespace {

constexpr std::int32_t kDefaultDeadLetters = 100;

Response get_list(Call& call) {
    QUEEN_TRY(const PageQuery page, read_page(call.query(), kDefaultDeadLetters));
    broker::DeadLetterFilter filter;
    QUEEN_TRY(filter.queue, read_filter(call.query(), "queue"));
    QUEEN_TRY(filter.selection, read_selection(call.query(), Selected::dead_letters));
    if (filter.selection.names_failure() && (!filter.queue || page.offset > 0)) {
        co_return fail(Errc::invalid_argument, "taskName, errorType, errorPlace and error need "
                                               "queue, and after in place of offset");
    }
    QUEEN_TRY(const auto request, read_page_request(page, broker::read_dead_letter_cursor));
    auto list = co_await call.engine().dead_letters.list(call.tenant(), filter, request);
    co_return report_reply(std::move(list));
}

Response purge(Call& call) {
    const auto queue = read_filter(call.query(), "queue");
    const auto group = read_filter(call.query(), "consumerGroup");
    if (!queue || !group) {
        co_return unsuccessful(!queue ? queue.error() : group.error());
    }
    if (!*queue) {
        co_return unsuccessful({Errc::invalid_argument, "queue is required", {}},
                               "specify the queue whose dead letters should be deleted");
    }
    // An empty name means queue mode elsewhere, so it must not select every group here.
    if (!*group && call.query().text("consumerGroup").value_or(std::nullopt)) {
        co_return unsuccessful({Errc::invalid_argument, "consumerGroup is empty", {}},
                               "omit it to purge all groups, or use __QUEUE_MODE__ for queue mode");
    }
    const broker::DeadLetterFilter filter{*queue, {.consumer_group = *group}};
    QUEEN_TRY(const auto deleted, broker::purge_dead_letters(call.engine(), call.tenant(), filter));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(true).key("deleted").integer(deleted);
    out.key("queue").string(**queue).key("consumerGroup");
    *group ? out.string(**group) : out.null();
    out.end_object();
    co_return json_reply(std::move(body));
}

std::string_view trimmed(std::string_view text) {
    constexpr std::string_view kSpace = " \t\r\n";
    const std::size_t begin = text.find_first_not_of(kSpace);
    return begin == std::string_view::npos
               ? std::string_view()
               : text.substr(begin, text.find_last_not_of(kSpace) - begin + 1);
}

std::optional<std::string> read_optional_name(BodyObject& body, std::string_view field,
                                              Result<std::string> (*read)(std::string_view)) {
    if (!body[field].given()) {
        return std::nullopt;
    }
    const std::string text = body[field].text();
    if (trimmed(text).empty()) {
        body.reject(std::string(field) + " must be a non-empty string");
    }
    return body.check(read(trimmed(text)));
}

/// The body and its members are optional.
Result<broker::ReplayTarget> read_target(std::string_view tenant, std::string_view text) {
    const auto root = BodyValue::parse(trimmed(text).empty() ? "{}" : text);
    if (!root || !root->is(json::Kind::object)) {
        return fail(Errc::invalid_argument,
                    "bad body: " +
                        (root ? "expected an object with optional queue and partition fields"
                              : root.error().message));
    }
    BodyObject body(root, {"queue", "partition", "toGroup"});
    broker::ReplayTarget target{read_optional_name(body, "queue", read_queue),
                                read_optional_name(body, "partition", read_partition),
                                body.check(read_recipients(body["toGroup"]))};
    body.check(check_fit(tenant, target.queue.value_or(""), {}, target.partition.value_or("")));
    return body.finish(std::move(target));
}

Response post_replay(Call& call) {
    const auto id = read_id("id", call.parameter("id"));
    const auto target = read_target(call.tenant(), call.request().body);
    if (!id || !target) {
        co_return unsuccessful(!id ? id.error() : target.error());
    }
    if (target->queue) {
        QUEEN_CHECK(call.queues().check(*target->queue));
    }
    QUEEN_CHECK(check_dead_letters(call, std::span(&*id, 1)));
    const auto replay = co_await call.engine().replayer.replay(call.tenant(), *id, *target);
    const std::string letter = to_string(*id);
    co_return replay_reply(call.check(), replay, {{"dlqId", letter}});
}

constexpr Route kDlqRoutes[] = {
    {"GET", "/api/v1/dlq", Level::read_only, get_list, "list failed"},
    {"DELETE", "/api/v1/dlq", Level::read_write, purge, "purge failed"},
    {"POST", "/api/v1/dlq/:id/replay", Level::read_write, post_replay},
};

} // namespace

std::span<const Route> dlq_routes() {
    return kDlqRoutes;
}

} // namespace queen::http
