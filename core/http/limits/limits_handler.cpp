// A queue's limits, and an operator's overrides, weights and holds.
#include "broker/candidates/sources.hpp"
#include "broker/limits/limits.hpp"
#include "broker/pop/pop.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/parsing/request_names.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

#include <algorithm>
#include <array>

namespace queen::http {
namespace {

Result<std::string> read_override(std::string_view body) {
    BodyObject root(body, {"running", "rate", "burst"});
    std::string values;
    json::Writer out(values);
    out.begin_object();
    for (const char* name : {"running", "burst"}) {
        if (const auto number = root.number(name)) {
            out.key(name).number(*number);
        }
    }
    if (root["rate"].given()) {
        const std::string rate = root.string("rate");
        root.check(rate.empty() ? Result<void>() : check_name("rate", rate));
        out.key("rate").string(rate);
    }
    out.end_object();
    return root.finish(std::move(values));
}

Result<std::optional<std::string>> read_throttled_key(std::string_view body) {
    BodyObject root(body.empty() ? "{}" : body, {"key"});
    return root.finish(root["key"].given() ? std::optional(root.required("key")) : std::nullopt);
}

Result<std::string> read_weight(std::string_view body) {
    BodyObject root(body, {"weight"});
    std::string values;
    json::Writer(values)
        .begin_object()
        .key("weight")
        .number(root.number("weight").value_or(0))
        .end_object();
    return root.finish(std::move(values));
}

bool may_be_secret(std::string_view option) {
    return std::ranges::any_of(std::array{"secret", "password", "token", "key", "url"},
                               [&](const char* word) { return option.ends_with(word); });
}

/// A source can hold jobs back too. Its options may name other tenants' customers.
void add_serving_source(Call& call, std::string& report, bool keyed) {
    const std::string key = queue_key(call.tenant(), call.parameter("queue"));
    const auto entry =
        call.engine().pop.sources().entry_for({key, call.tenant(), call.parameter("queue")}, keyed);
    report.replace(report.size() - 1, 1, R"(,"source":)");
    json::Writer out(report);
    out.begin_object().key("name").string(entry.name).key("library").string(entry.library);
    out.key("withholds").boolean(entry.source->withholds_partitions());
    if (entry.options.empty() ||
        (call.may(Level::admin) && !call.queues().limited() && call.tenant() == kDefaultTenant)) {
        out.key("options").begin_object();
        for (const auto& [name, value] : entry.options) {
            if (!may_be_secret(name)) {
                out.key(name).string(value);
            }
        }
        out.end_object();
    }
    out.end_object();
    report += '}';
}

Response report_limits(Call& call, std::optional<std::int32_t> scanned) {
    QUEEN_TRY(const auto named, call.query().text("group"));
    QUEEN_TRY(const auto group, read_group(named.value_or("")));
    QUEEN_TRY(const auto keys, read_number(call.query(), "limit", 100, 1, 1'000));
    QUEEN_TRY(auto limits, broker::read_limits(call.engine(), call.tenant(),
                                               call.parameter("queue"), group, keys, scanned));
    add_serving_source(call, limits.json, limits.keyed);
    co_return json_reply(std::move(limits.json));
}

Response get_limits(Call& call) {
    return report_limits(call, std::nullopt);
}

Response get_top_keys(Call& call) {
    auto keys =
        co_await broker::read_top_keys(call.engine(), call.tenant(), call.parameter("queue"));
    co_return report_reply(std::move(keys));
}

Response change_and_report(Call& call, broker::LimitChange change) {
    constexpr std::int32_t kScannedKeys = 250; // bounds the cost of changing one key; a guess
    std::optional<std::int32_t> scanned;
    if (change.key) {
        scanned = kScannedKeys;
        QUEEN_TRY(change.key, check_name("key", *change.key).transform([&] { return change.key; }));
    }
    QUEEN_CHECK(
        broker::change_limits(call.engine(), call.tenant(), call.parameter("queue"), change));
    co_return co_await report_limits(call, scanned);
}

Response put_override(Call& call) {
    QUEEN_TRY(auto values, bad_body(read_override(call.request().body)));
    broker::LimitChange change{"set", std::string(call.parameter("key")), std::move(values)};
    co_return co_await change_and_report(call, std::move(change));
}

Response delete_override(Call& call) {
    return change_and_report(call, {"delete", std::string(call.parameter("key"))});
}

Response put_weight(Call& call) {
    QUEEN_TRY(auto values, bad_body(read_weight(call.request().body)));
    broker::LimitChange change{"set_weight", std::string(call.parameter("key")), std::move(values)};
    co_return co_await change_and_report(call, std::move(change));
}

Response delete_weight(Call& call) {
    return change_and_report(call, {"delete_weight", std::string(call.parameter("key"))});
}

Response put_hold(Call& call) {
    return change_and_report(call, {"hold", std::string(call.parameter("key"))});
}

Response delete_hold(Call& call) {
    return change_and_report(call, {"release", std::string(call.parameter("key"))});
}

Response post_unthrottle(Call& call) {
    QUEEN_TRY(auto key, bad_body(read_throttled_key(call.request().body)));
    broker::LimitChange change{"unthrottle", std::move(key)};
    co_return co_await change_and_report(call, std::move(change));
}

constexpr Route kLimitRoutes[] = {
    {"GET", "/api/v1/resources/queues/:queue/limits", Level::read_only, get_limits},
    {"GET", "/api/v1/resources/queues/:queue/top-keys", Level::read_only, get_top_keys},
    {"PUT", "/api/v1/resources/queues/:queue/limits/*key", Level::read_write, put_override},
    {"DELETE", "/api/v1/resources/queues/:queue/limits/*key", Level::read_write, delete_override},
    {"PUT", "/api/v1/resources/queues/:queue/weights/*key", Level::read_write, put_weight},
    {"DELETE", "/api/v1/resources/queues/:queue/weights/*key", Level::read_write, delete_weight},
    {"PUT", "/api/v1/resources/queues/:queue/holds/*key", Level::read_write, put_hold},
    {"DELETE", "/api/v1/resources/queues/:queue/holds/*key", Level::read_write, delete_hold},
    {"POST", "/api/v1/resources/queues/:queue/unthrottle", Level::read_write, post_unthrottle},
};

} // namespace

std::span<const Route> limit_routes() {
    return kLimitRoutes;
}

} // namespace queen::http
