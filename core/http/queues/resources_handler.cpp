// Queues as resources.
#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "broker/jobs/backlog.hpp"
#include "broker/queues/operations.hpp"
#include "broker/queues/queue_records.hpp"
#include "broker/queues/queues.hpp"
#include "broker/statistics/event_reporter.hpp"
#include "broker/statistics/statistics.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/parsing/request_names.hpp"
#include "http/queues/configure_reader.hpp"
#include "http/routing/audit_log.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "model/queue_options.hpp"

namespace queen::http {
namespace {

using broker::PartitionPage;

Reply reject(const ConfigurationError& rejection) {
    if (rejection.unreadable) {
        return error_reply(bad_body(rejection.error));
    }
    const ErrorRule rule = rule_for(rejection.error.code);
    std::string body;
    json::Writer out(body);
    out.begin_object().key("error").string(rejection.error.message).key("code").string(rule.code);
    if (!rejection.option.empty()) {
        out.key("invalid").string(rejection.option);
    }
    out.end_object();
    return json_reply(std::move(body), rule.status);
}

void warn_of_ineffective_options(std::string_view response, RequestCheck& check) {
    const auto document = json::Document::parse(response);
    const json::Value options = document ? document->root()["options"] : json::Value();
    for (const QueueOption& option : queue_options()) {
        // Clients send the defaults of options that the user never mentioned.
        if (const auto reason = why_ineffective(option, options);
            !reason.empty() && !is_default(option, options[option.name])) {
            check.warn("option " + std::string(option.name) +
                       " has no effect: " + std::string(reason));
        }
    }
    const auto deliveries = options["maxDeliveries"].integer().value_or(0);
    const json::Value retries = options["retryLimit"];
    if (deliveries > 0 && retries.integer().value_or(0) >= deliveries &&
        !is_default(*find_queue_option("retryLimit"), retries)) {
        check.warn(formatted(
            "maxDeliveries ends a message after {} deliveries, before retryLimit is reached",
            deliveries));
    }
}

/// Labels decide which discovery pops receive a queue's messages. A limited token may use those
/// that the name of one of its queues would have.
Result<void> check_labels(const auth::QueueLimit& limit, std::string_view queue,
                          BodyValue options) {
    const std::string own(queue.substr(0, queue.find('.')));
    const std::string given = options["namespace"].text();
    const std::string ns = given.empty() ? own : given;
    const std::string task = options["task"].text();
    const std::string name = ns + '.' + task;
    if ((ns == own && task.empty()) || (std::string(queue) + '.').starts_with(name + '.') ||
        limit.allows(name)) {
        return {};
    }
    return fail(Errc::forbidden, "Insufficient permissions: the token is limited to some queues, "
                                 "and this namespace and task belong to others");
}

Result<void> check_option_reach(const Call& call, std::string_view queue,
                                std::string_view options_json) {
    const BodyValue options = BodyValue::parse(options_json).value_or(BodyValue());
    const auth::QueueLimit& limit = call.queues();
    const std::string redrive = options["redriveQueue"].text(); // it receives messages too
    return limit.check(queue)
        .and_then([&] { return redrive.empty() ? Result<void>() : limit.check(redrive); })
        .and_then([&] { return check_labels(limit, queue, options); });
}

Result<void> check_access(const Call& call, std::string_view queue, std::string_view options_json) {
    const BodyValue options = BodyValue::parse(options_json).value_or(BodyValue());
    if (!call.may(Level::read_write) && options["mode"].text() != "create") {
        return fail(Errc::forbidden, "Insufficient permissions: this role can only create queues, "
                                     "with \"mode\": \"create\"");
    }
    return check_option_reach(call, queue, options_json);
}

Response configure(Call& call) {
    const auto wanted =
        read_configuration(call.tenant(), call.request().body,
                           call.services().settings.configure_merges, call.services().can_encrypt);
    if (!wanted) {
        co_return reject(wanted.error());
    }
    if (wanted->queue.empty()) { // Queen MQ accepts this name, and its clients expect success
        co_return json_reply(R"({"configured":true,"queue":"",)"
                             R"("warning":"the queue name is empty, so nothing was stored"})");
    }
    const std::string& queue = wanted->queue;
    const std::string& options = wanted->options_json;
    const auto& defaults = wanted->defaults_json;
    QUEEN_CHECK(check_access(call, queue, options));
    std::string configuration;
    if (defaults) {
        QUEEN_CHECK(check_access(call, queue, *defaults));
        const auto declared = options.empty() ? std::nullopt : std::optional(options);
        QUEEN_TRY(configuration,
                  broker::declare_queue(call.engine(), call.tenant(), queue, *defaults, declared));
    } else {
        QUEEN_TRY(configuration,
                  broker::configure_queue(call.engine(), call.tenant(), queue, options));
    }
    warn_of_ineffective_options(configuration, call.check());
    co_return procedure_reply(std::move(configuration));
}

Response post_declaration(Call& call) {
    QUEEN_TRY(const auto declaration,
              bad_body(read_worker_declaration(call.tenant(), call.request().body,
                                               call.services().can_encrypt)));
    QUEEN_CHECK(check_option_reach(call, declaration.queue, declaration.defaults));
    QUEEN_CHECK(check_option_reach(call, declaration.queue, declaration.options.value_or("{}")));
    QUEEN_TRY(auto result, broker::repeat_declaration(call.engine(), call.tenant(), declaration,
                                                      call.may(Level::read_write)));
    if (result.changed) { // a line for each repetition would flood the audit log
        audit({"POST /api/v1/declarations", call.subject(), call.tenant(), call.request().path,
               call.request().body, 200});
        warn_of_ineffective_options(result.json, call.check());
    }
    co_return procedure_reply(std::move(result.json));
}

Response delete_declaration(Call& call) {
    const std::string_view owner = call.parameter("name");
    QUEEN_CHECK(check_name("name", owner));
    QUEEN_TRY(auto result, broker::withdraw_declaration(call.engine(), call.tenant(),
                                                        call.parameter("queue"), owner));
    co_return procedure_reply(std::move(result.json));
}

/// The status is 200 even if the queue does not exist, because clients delete before they create.
Response delete_queue(Call& call) {
    const auto queue = call.parameter("queue");
    // Only SQS stores metadata, and its producers must not create the queue again. A full disk
    // rejects keep_deleted, which must not fail the deletion.
    QUEEN_TRY(const auto record, broker::read_queue_record(call.engine(), call.tenant(), queue));
    if (record && record->version > 0) {
        std::ignore = co_await broker::keep_deleted(call.engine(), call.tenant(), queue);
    }
    QUEEN_TRY(const bool existed, broker::delete_queue(call.engine(), call.tenant(), queue));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("deleted").boolean(existed).key("existed").boolean(existed);
    out.key("queue").string(queue);
    if (!existed) {
        out.key("message").string("Queue not found, nothing was deleted");
    }
    out.end_object();
    co_return json_reply(std::move(body));
}

Response set_paused(Call& call, bool paused) {
    QUEEN_TRY(const auto queue, read_queue(call.parameter("queue")));
    QUEEN_CHECK(broker::set_queue_paused(call.engine(), call.tenant(), queue, paused));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("queue").string(queue).key("paused").boolean(paused).end_object();
    co_return json_reply(std::move(body));
}

Response post_pause(Call& call) {
    return set_paused(call, true);
}

Response post_resume(Call& call) {
    return set_paused(call, false);
}

Response purge_and_report(Call& call, std::optional<std::string> key) {
    QUEEN_TRY(const auto queue, read_queue(call.parameter("queue")));
    QUEEN_TRY(const auto purged, broker::purge_queue(call.engine(), call.tenant(), queue, key));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("queue").string(queue).key("purged").integer(purged.messages);
    if (purged.workflows > 0) {
        out.key("workflows").integer(purged.workflows);
    }
    out.end_object();
    co_return json_reply(std::move(body));
}

Response post_purge(Call& call) {
    return purge_and_report(call, std::nullopt);
}

Result<std::string> read_purged_key(std::string_view body) {
    BodyObject root(body, {"key"});
    std::string key = root.required("key");
    root.check(check_name("key", key));
    return root.finish(std::move(key));
}

/// It has its own route, so that a request that loses its key cannot purge the whole queue.
Response post_purge_key(Call& call) {
    QUEEN_TRY(auto key, bad_body(read_purged_key(call.request().body)));
    co_return co_await purge_and_report(call, std::move(key));
}

Response post_remove_waiting(Call& call) {
    QUEEN_TRY(const auto queue, read_queue(call.parameter("queue")));
    QUEEN_TRY(const auto removed, broker::remove_waiting_jobs(call.engine(), call.tenant(), queue));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("queue").string(queue).key("removed").integer(removed).end_object();
    co_return json_reply(std::move(body));
}

Response get_job_counts(Call& call) {
    const auto queue = call.parameter("queue");
    QUEEN_TRY(const auto named, call.query().text("group"));
    if (!named) {
        co_return co_await call.report(
            broker::count_queue_jobs(call.engine(), call.tenant(), queue));
    }
    QUEEN_TRY(const auto group, read_group(*named));
    co_return co_await call.report(
        broker::count_group_messages(call.engine(), call.tenant(), queue, group));
}

/// Whether the client asks for the statistics of the last refresh instead of a live count.
Result<bool> wants_cached(const Query& query) {
    return query.text("stats").and_then([](std::optional<std::string_view> stats) -> Result<bool> {
        if (stats && stats != "live" && stats != "cached") {
            return fail(not_allowed("stats", "live or cached", *stats));
        }
        return stats == "cached";
    });
}

Response get_queues(Call& call) {
    QUEEN_TRY(const bool cached, wants_cached(call.query()));
    co_return co_await call.report(cached ? broker::cached_queues(call.engine(), call.tenant())
                                          : broker::list_queues(call.engine(), call.tenant()));
}

Response get_overview(Call& call) {
    QUEEN_TRY(const bool cached, wants_cached(call.query()));
    co_return co_await call.report(cached
                                       ? broker::cached_overview(call.engine(), call.tenant())
                                       : broker::resources_overview(call.engine(), call.tenant()));
}

Response get_namespaces(Call& call) {
    return call.report(
        broker::list_labels(call.engine(), call.tenant(), broker::Label::name_space));
}

Response get_tasks(Call& call) {
    return call.report(broker::list_labels(call.engine(), call.tenant(), broker::Label::task));
}

Result<PartitionPage> read_partition_page(const Query& query) {
    const auto limit =
        read_number(query, "limit", PartitionPage::kMaxLimit, 1, PartitionPage::kMaxLimit);
    const auto after = query.text("after");
    if (!limit || !after) {
        return fail(!limit ? limit.error() : after.error());
    }
    if (after->value_or("").empty()) {
        return PartitionPage{std::nullopt, *limit};
    }
    return read_label("after", **after).transform([&limit](std::string name) {
        return PartitionPage{std::move(name), *limit};
    });
}

Response get_detail(Call& call) {
    QUEEN_TRY(const auto page, read_partition_page(call.query()));
    co_return co_await call.report(
        broker::queue_detail(call.engine(), call.tenant(), call.parameter("queue"), page));
}

Response get_options(Call& call) {
    auto options =
        co_await broker::read_queue_options(call.engine(), call.tenant(), call.parameter("queue"));
    co_return report_reply(std::move(options));
}

Response get_encryption(Call& call) {
    QUEEN_TRY(const bool encrypted,
              broker::is_encrypted(call.engine(), call.tenant(), call.parameter("queue")));
    co_return json_reply(encrypted ? R"({"encrypted":true})" : R"({"encrypted":false})");
}

Response get_sizes(Call& call) {
    QUEEN_TRY(const auto page, read_partition_page(call.query()));
    co_return co_await call.report(
        broker::queue_sizes(call.engine(), call.tenant(), call.parameter("queue"), page));
}

Response get_conditions(Call& call) {
    co_return co_await call.report(
        broker::queue_conditions(call.engine(), call.tenant(), call.parameter("queue")));
}

Response get_all_conditions(Call& call) {
    return call.report(broker::tenant_conditions(call.engine(), call.tenant()));
}

/// Without a group, the depth is that of the whole queue. An empty group means queue mode.
Response get_depth(Call& call) {
    const auto queue = call.parameter("queue");
    QUEEN_TRY(const auto named, call.query().text("group"));
    std::optional<std::string> group;
    if (named) {
        QUEEN_TRY(group, read_group(*named));
        QUEEN_CHECK(check_fit(call.tenant(), queue, *group, {}));
    }
    QUEEN_TRY(const auto page, read_partition_page(call.query()));
    co_return co_await call.report(
        broker::queue_depth(call.engine(), call.tenant(), queue, group, page));
}

constexpr Route kResourceRoutes[] = {
    {"POST", "/api/v1/configure", Level::consume, configure, "configure failed"},
    {"POST", "/api/v1/declarations", Level::consume, post_declaration},
    {"DELETE", "/api/v1/declarations/:queue/:name", Level::read_write, delete_declaration},
    {"GET", "/api/v1/resources/queues", Level::read_only, get_queues, "list failed"},
    {"GET", "/api/v1/resources/queues/:queue", Level::follow, get_detail, "queue detail failed"},
    {"DELETE", "/api/v1/resources/queues/:queue", Level::admin, delete_queue, "delete failed"},
    {"POST", "/api/v1/resources/queues/:queue/pause", Level::read_write, post_pause,
     "pause failed"},
    {"POST", "/api/v1/resources/queues/:queue/resume", Level::read_write, post_resume,
     "resume failed"},
    {"POST", "/api/v1/resources/queues/:queue/purge", Level::admin, post_purge, "purge failed"},
    {"POST", "/api/v1/resources/queues/:queue/purge-key", Level::admin, post_purge_key,
     "purge failed"},
    {"POST", "/api/v1/resources/queues/:queue/remove-waiting", Level::read_write,
     post_remove_waiting},
    {"GET", "/api/v1/resources/queues/:queue/counts", Level::read_only, get_job_counts},
    {"GET", "/api/v1/resources/queues/:queue/options", Level::follow, get_options},
    {"GET", "/api/v1/resources/queues/:queue/encryption", Level::write_only, get_encryption},
    {"GET", "/api/v1/resources/queues/:queue/depth", Level::follow, get_depth, "depth failed"},
    {"GET", "/api/v1/resources/queues/:queue/conditions", Level::read_only, get_conditions},
    {"GET", "/api/v1/resources/queues/:queue/sizes", Level::read_only, get_sizes, "sizes failed"},
    {"GET", "/api/v1/resources/conditions", Level::read_only, get_all_conditions},
    {"GET", "/api/v1/resources/overview", Level::read_only, get_overview, "overview failed"},
    {"GET", "/api/v1/resources/namespaces", Level::read_only, get_namespaces, "list failed"},
    {"GET", "/api/v1/resources/tasks", Level::read_only, get_tasks, "list failed"},
};

} // namespace

std::span<const Route> resources_routes() {
    return kResourceRoutes;
}

} // namespace queen::http
