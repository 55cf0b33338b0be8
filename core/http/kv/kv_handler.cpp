#include "http/kv/kv_handler.hpp"

#include "base/assert.hpp"
#include "base/text.hpp"
#include "broker/cluster/switches.hpp"
#include "http/kv/kv_reader.hpp"
#include "http/kv/kv_writer.hpp"
#include "http/kv/lock_reader.hpp"
#include "http/routing/error_map.hpp"

#include <algorithm>

namespace queen::http::kv {
namespace {

Reply failure(int status, std::string_view error, std::string_view reason,
              std::string_view detail) {
    Reply reply = json_reply({}, status);
    json::Writer writer(reply.body);
    writer.begin_object().key("error").string(error).key("reason").string(reason);
    writer.key("detail").string(detail).end_object();
    if (status == 503) {
        reply.headers.emplace_back("Retry-After", "1");
    }
    return reply;
}

Reply rejected(const Rejection& rejection, const std::string& prefix = "kv_") {
    return failure(rejection.status(),
                   rejection.status() == 413 ? "payload_too_large" : prefix + "bad_request",
                   prefix + std::string(rejection.reason), rejection.detail);
}

Reply store_failure(const Error& error) {
    const ErrorRule rule = rule_for(error.code);
    return failure(rule.status, rule.status == 503 ? "kv_unavailable" : "kv_error", rule.code,
                   error.message);
}

/// Sends an error response if the store is switched off.
KvStore* store_if_enabled(Call& call) {
    const Services& services = call.services();
    if (services.kv == nullptr || !services.engine.switches.kv()) {
        call.reply(failure(503, "kv_disabled", "kv_disabled", "the key-value store is disabled"));
        return nullptr;
    }
    return services.kv;
}

Uuid tenant_of(const Call& call) {
    const auto tenant = parse_uuid(call.tenant());
    QUEEN_ASSERT(tenant, "admission validates the tenant");
    return *tenant;
}

Done<std::string> send_body(const std::shared_ptr<Call>& call) {
    return [call](Result<std::string> body) {
        call->guard([&] {
            call->reply(body ? json_reply(std::move(*body)) : store_failure(body.error()));
        });
    };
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

void run(const std::shared_ptr<Call>& call, Validated<std::vector<KvOp>> ops, Render render) {
    const auto respond = [call, render](const Result<KvOutcome>& outcome) {
        call->guard([&] {
            if (!outcome) {
                call->reply(store_failure(outcome.error()));
            } else if (const auto& conflict = outcome->conflict) {
                call->reply(conflict_reply(*conflict));
            } else {
                call->reply(render(*outcome));
            }
        });
    };
    if (!ops) {
        call->reply(rejected(ops.error()));
        return;
    }
    const auto reads = std::ranges::count_if(*ops, &KvOp::is_read);
    call->set_repeatable(reads == std::ssize(*ops));
    if (reads > 0 && reads < std::ssize(*ops) && !call->admit_large_response()) {
        return;
    }
    if (KvStore* store = store_if_enabled(*call)) {
        store->apply(tenant_of(*call), std::move(*ops), respond);
    }
}

void run_single(const std::shared_ptr<Call>& call, KvOp::Kind kind, Render render) {
    const Request& request = call->request();
    if (!request.query.empty()) {
        call->reply(rejected({"no_query_string", "this route does not accept a query string"}));
        return;
    }
    const auto op =
        read_single_op(kind, call->parameter("ns"), call->parameter("key"), request.body);
    run(call, op.map([](const KvOp& only) { return std::vector{only}; }), render);
}

} // namespace

void batch(const std::shared_ptr<Call>& call) {
    run(call, read_ops(call->request().body, kCallLimits), batch_reply);
}

void get_key(const std::shared_ptr<Call>& call) {
    run_single(call, KvOp::Kind::get, get_reply);
}

void put_key(const std::shared_ptr<Call>& call) {
    run_single(call, KvOp::Kind::put, single_reply);
}

void delete_key(const std::shared_ptr<Call>& call) {
    run_single(call, KvOp::Kind::remove, single_reply);
}

void list_namespaces(const std::shared_ptr<Call>& call) {
    if (KvStore* store = store_if_enabled(*call)) {
        store->namespaces(tenant_of(*call), send_body(call));
    }
}

void list_keys(const std::shared_ptr<Call>& call) {
    if (const auto request = read_list(call->request().body); !request) {
        call->reply(rejected(request.error()));
    } else if (KvStore* store = store_if_enabled(*call)) {
        call->set_repeatable(true);
        store->list(tenant_of(*call), request->page, request->include_expired, send_body(call));
    }
}

void locks(const std::shared_ptr<Call>& call) {
    if (const auto ops = read_lock_ops(call->request().body); !ops) {
        call->reply(rejected(ops.error(), "locks_"));
    } else if (KvStore* store = store_if_enabled(*call)) {
        store->locks(tenant_of(*call), *ops, send_body(call));
    }
}

} // namespace queen::http::kv

namespace queen::http {

std::span<const Route> kv_routes() {
    static constexpr Route kRoutes[] = {
        {"POST", "/api/v1/kv", Level::read_write, kv::batch},
        {"GET", "/api/v1/kv/:ns/*key", Level::read_only, kv::get_key},
        {"PUT", "/api/v1/kv/:ns/*key", Level::read_write, kv::put_key},
        {"DELETE", "/api/v1/kv/:ns/*key", Level::read_write, kv::delete_key},
        {"GET", "/api/v1/resources/kv/namespaces", Level::read_only, kv::list_namespaces},
        {"POST", "/api/v1/resources/kv/list", Level::read_only, kv::list_keys},
        {"POST", "/api/v1/locks", Level::read_write, kv::locks},
    };
    return kRoutes;
}

} // namespace queen::http
