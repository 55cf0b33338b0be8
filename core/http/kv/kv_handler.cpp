#include "base/text/text.hpp"
#include "broker/kv/kv.hpp"
#include "broker/peers/switches.hpp"
#include "http/kv/kv_reader.hpp"
#include "http/kv/kv_writer.hpp"
#include "http/kv/lock_reader.hpp"
#include "http/routing/access.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

#include <algorithm>

namespace queen::http::kv {
namespace {

using broker::KvConflict;
using broker::KvOp;
using broker::KvOutcome;

Reply kv_failure(int status, std::string_view error, std::string_view reason,
                 std::string_view detail) {
    Reply reply = json_reply({}, status);
    json::Writer writer(reply.body);
    writer.begin_object().key("error").string(error).key("reason").string(reason);
    writer.key("detail").string(detail).key("code").string(error).end_object();
    if (status == 503) {
        reply.headers.emplace_back("Retry-After", "1");
    }
    return reply;
}

Reply rejected(const Rejection& rejection, const std::string& prefix = "kv_") {
    return kv_failure(rejection.status(),
                      rejection.status() == 413 ? "payload_too_large" : prefix + "bad_request",
                      prefix + std::string(rejection.reason), rejection.detail);
}

Reply store_failure(const Error& error) {
    const ErrorRule rule = rule_for(error.code);
    return kv_failure(rule.status, rule.status == 503 ? "kv_unavailable" : "kv_error", rule.code,
                      error.message);
}

Reply disabled() {
    return kv_failure(503, "kv_disabled", "kv_disabled", "the key-value store is disabled");
}

/// Responds with the JSON of an operation, which starts only if the store is enabled.
Response pass_on(Call& call, Task<Result<std::string>> operation) {
    if (!call.engine().switches.kv()) {
        co_return disabled();
    }
    auto body = co_await operation;
    co_return body ? json_reply(std::move(*body)) : store_failure(body.error());
}

void write_element(json::Writer& writer, const KvOutcome& outcome, std::size_t index) {
    writer.begin_object().key("index").integer(static_cast<std::int64_t>(index));
    write_result(writer, outcome.results.at(index));
    writer.end_object();
}

Reply batch_reply(const KvOutcome& outcome) {
    Reply reply;
    json::Writer writer(reply.body);
    writer.begin_object().key("results").begin_array();
    for (std::size_t i = 0; i < outcome.results.size(); ++i) {
        write_element(writer, outcome, i);
    }
    writer.end_array().end_object();
    return reply;
}

Reply single_reply(const KvOutcome& outcome) {
    Reply reply;
    json::Writer writer(reply.body);
    write_element(writer, outcome, 0);
    return reply;
}

Reply get_reply(const KvOutcome& outcome) {
    Reply reply = single_reply(outcome);
    reply.headers.emplace_back("Cache-Control", "no-store");
    if (const BodyObject result(reply.body, {"version"}); result["version"].exists()) {
        reply.headers.emplace_back("ETag", json::quoted(result["version"].bytes()));
    }
    return reply;
}

Reply conflict_reply(const KvConflict& conflict) {
    Reply reply;
    json::Writer writer(reply.body);
    write_conflict(writer.begin_object(), conflict, 0);
    writer.end_object();
    return reply;
}

using Render = Reply (*)(const KvOutcome&);

Response run(Call& call, Validated<std::vector<KvOp>> ops, Render render) {
    if (!ops) {
        co_return rejected(ops.error());
    }
    const auto reads = std::ranges::count_if(*ops, &KvOp::is_read);
    call.set_repeatable(reads == std::ssize(*ops));
    if (reads > 0 && reads < std::ssize(*ops)) {
        if (const auto admitted = call.admit_large_response(); !admitted) {
            co_return error_reply(admitted.error());
        }
    }
    if (!call.engine().switches.kv()) {
        co_return disabled();
    }
    const auto outcome = co_await call.engine().kv.apply(call.tenant(), *ops);
    if (!outcome) {
        co_return store_failure(outcome.error());
    }
    const auto& conflict = outcome->conflict;
    co_return conflict ? conflict_reply(*conflict) : render(*outcome);
}

Validated<std::vector<KvOp>> read_single(Call& call, KvOp::Kind kind) {
    if (!call.request().query.empty()) {
        return std::unexpected(
            Rejection{"no_query_string", "this route does not accept a query string"});
    }
    return read_single_op(kind, call.parameter("ns"), call.parameter("key"), call.request().body)
        .transform([](const KvOp& op) { return std::vector{op}; });
}

/// Whether a list of entity tags, or `*`, matches a version; 0 stands for a missing key.
bool matches(std::string_view tags, std::int64_t version, bool weak_too) {
    const auto at = tags.find(json::quoted(std::to_string(version)));
    return version > 0 && (tags == "*" || (at != std::string_view::npos &&
                                           (weak_too || !tags.substr(0, at).ends_with("W/"))));
}

Reply precondition_failed() {
    return kv_failure(412, "kv_precondition_failed", "kv_precondition_failed",
                      "the key does not match If-Match or If-None-Match");
}

/// Applies If-Match and If-None-Match (RFC 9110, 13.1): reads the version, and writes only if that
/// is still current.
Response write_key(Call& call, KvOp::Kind kind) {
    auto ops = read_single(call, kind);
    const auto match = only_header(call.request(), "if-match");
    const auto none_match = only_header(call.request(), "if-none-match");
    if (!match || !none_match) {
        co_return kv_failure(400, "kv_bad_request", "kv_bad_header",
                             "list all entity tags in one header");
    }
    const std::string_view wanted = *match;
    const std::string_view unwanted = *none_match;
    if (!ops || (wanted.empty() && unwanted.empty()) || !call.engine().switches.kv()) {
        co_return co_await run(call, std::move(ops), single_reply);
    }
    KvOp& op = ops->front();
    const auto expected = op.expect;
    std::vector<KvOp> read(1);
    read[0].ns = op.ns;
    read[0].key = op.key;
    op.required = true;
    for (;;) {
        auto outcome = co_await call.engine().kv.apply(call.tenant(), read);
        if (outcome) {
            const BodyObject found(outcome->results.at(0), {"version"});
            const std::int64_t version = parse_int(found["version"].bytes()).value_or(0);
            if ((!wanted.empty() && !matches(wanted, version, false)) ||
                matches(unwanted, version, true) || expected.value_or(version) != version) {
                co_return precondition_failed();
            }
            op.expect = version;
            outcome = co_await call.engine().kv.apply(call.tenant(), *ops);
        }
        if (!outcome || !outcome->conflict) {
            co_return outcome ? single_reply(*outcome) : store_failure(outcome.error());
        }
    }
}

Response batch(Call& call) {
    return run(call, read_ops(call.request().body, kCallLimits), batch_reply);
}

Response get_key(Call& call) {
    return run(call, read_single(call, KvOp::Kind::get), get_reply);
}

Response put_key(Call& call) {
    return write_key(call, KvOp::Kind::put);
}

Response delete_key(Call& call) {
    return write_key(call, KvOp::Kind::remove);
}

Response list_namespaces(Call& call) {
    return pass_on(call, call.engine().kv.namespaces(call.tenant()));
}

Response list_keys(Call& call) {
    const auto request = read_list(call.request().body);
    if (!request) {
        co_return rejected(request.error());
    }
    call.set_repeatable(true);
    co_return co_await pass_on(
        call, call.engine().kv.list(call.tenant(), request->page, request->include_expired));
}

Response locks(Call& call) {
    const auto ops = read_lock_ops(call.request().body);
    if (!ops) {
        co_return rejected(ops.error(), "locks_");
    }
    co_return co_await pass_on(call, call.engine().kv.locks(call.tenant(), *ops));
}

constexpr Route kKvRoutes[] = {
    {"POST", "/api/v1/kv", Level::read_write, batch},
    {"GET", "/api/v1/kv/:ns/*key", Level::read_only, get_key},
    {"PUT", "/api/v1/kv/:ns/*key", Level::read_write, put_key},
    {"DELETE", "/api/v1/kv/:ns/*key", Level::read_write, delete_key},
    {"GET", "/api/v1/resources/kv/namespaces", Level::read_only, list_namespaces},
    {"POST", "/api/v1/resources/kv/list", Level::read_only, list_keys},
    {"POST", "/api/v1/locks", Level::read_write, locks},
};

} // namespace
} // namespace queen::http::kv

namespace queen::http {

std::span<const Route> kv_routes() {
    return kv::kKvRoutes;
}

} // namespace queen::http
