#include "sqs/service.hpp"

#include "base/text/text.hpp"
#include "http/routing/audit_log.hpp"
#include "http/routing/browser_guard.hpp"
#include "sqs/protocol/characters.hpp"
#include "sqs/protocol/json_protocol.hpp"
#include "sqs/protocol/query_protocol.hpp"
#include "sqs/protocol/signature.hpp"

#include <Poco/Logger.h>

#include <algorithm>

namespace queen::sqs {
namespace {

constexpr std::string_view kTargetPrefix = "AmazonSQS.";
constexpr std::string_view kDefaultRegion = "us-east-1";

bool speaks_json(const http::Request& request) {
    return request.header("x-amz-target").starts_with(kTargetPrefix);
}

/// Whether the path is /ACCOUNT/NAME.
bool is_queue_path(std::string_view path) {
    return path.size() > kAccount.size() + 2 &&
           path.find_first_not_of("0123456789", 1) == kAccount.size() + 1 &&
           path[kAccount.size() + 1] == '/';
}

bool is_sqs(const http::Request& request) {
    const bool post = request.method == "POST";
    if (!post && request.method != "GET") {
        return false;
    }
    if (request.path == "/") { // a plain GET is for the console
        return post || request.query.starts_with("Action=") || request.query.contains("&Action=");
    }
    return is_queue_path(request.path) ||
           (post && !request.path.starts_with("/api/") && speaks_json(request));
}

/// The last segment of a URL or a path. A bare name stands for itself.
std::string queue_in_url(std::string_view url) {
    url.remove_suffix(url.ends_with('/') ? 1 : 0);
    return percent_decode(url.substr(url.rfind('/') + 1), false).value_or("");
}

ApiResult<Value> read_input(const http::Request& request) {
    if (speaks_json(request)) {
        return read_json(request.body);
    }
    if (request.query.empty() || request.method == "GET") {
        return parse_form(request.method == "GET" ? request.query : request.body)
            .and_then(read_form);
    }
    return parse_form(request.query + "&" + request.body).and_then(read_form);
}

auth::Roles roles_of(const settings::SqsKey& key) {
    using auth::Role;
    return auth::Roles().add(key.role == "admin"             ? Role::admin
                             : key.role == "read-write"      ? Role::read_write
                             : key.role == "produce-consume" ? Role::produce_consume
                             : key.role == "write-only"      ? Role::write_only
                                                             : Role::read_only);
}

/// Logs only known parameters, because those of a presigned URL include its signature.
void audit_call(const Call& call, std::string_view action, int status) {
    Value parameters;
    for (const std::string_view name :
         {"QueueName", "QueueUrl", "SourceArn", "DestinationArn", "TaskHandle", "Label",
          "AWSAccountIds", "Actions", "Attributes", "Tags", "tags", "TagKeys"}) {
        if (const Value* value = call.input.find(name)) {
            parameters.children.push_back(*value);
        }
    }
    http::audit({"SQS " + std::string(action), call.key_id, call.tenant, call.request.path,
                 write_json(parameters), status});
}

http::Reply render(const ApiResult<Value>& result, const http::Request& request,
                   std::string_view action, const std::string& request_id) {
    const bool json = speaks_json(request);
    http::Reply reply;
    reply.status = result ? 200 : result.error().type->status;
    reply.content_type = json ? "application/x-amz-json-1.0" : "text/xml";
    reply.headers.emplace_back("x-amzn-RequestId", request_id);
    if (json && result) {
        reply.body = write_json(*result);
    } else if (json) {
        const ErrorType& type = *result.error().type;
        reply.body = write_json_error(result.error());
        reply.headers.emplace_back("x-amzn-query-error",
                                   std::string(type.code) +
                                       (type.caused_by_sender() ? ";Sender" : ";Receiver"));
    } else {
        reply.headers.emplace_back("Cache-Control", "no-store"); // a GET may change state
        if (!result && result.error().is(kUnknownOperation)) {
            reply.body = "<UnknownOperationException/>";
        } else if (request.header("accept") == "application/json") {
            reply.content_type = "application/json";
            reply.body = result ? write_query_json(action, *result, request_id)
                                : write_query_json_error(result.error(), request_id);
        } else {
            reply.body = result ? write_xml(action, *result, request_id)
                                : write_xml_error(result.error(), request_id);
        }
    }
    return reply;
}

} // namespace

Service::Service(const Parts& parts)
    : parts_(parts), tenants_(nullptr, parts.settings.auth, parts.settings.tenancy),
      queues_(parts.engine) {}

void Service::handle(http::Request request, std::shared_ptr<http::Exchange> exchange) {
    if (!is_sqs(request)) {
        parts_.next.handle(std::move(request), std::move(exchange));
        return;
    }
    parts_.workers.post(
        [this, request = std::move(request), exchange = std::move(exchange)]() mutable {
            spawn(serve(std::move(request), std::move(exchange)));
        });
}

Task<> Service::serve(http::Request request, std::shared_ptr<http::Exchange> exchange) {
    Call call{parts_.engine, parts_.moves, queues_, request, *exchange};
    const bool https =
        parts_.settings.tls.enabled() || request.header("x-forwarded-proto") == "https";
    call.cooldown = std::chrono::ceil<std::chrono::seconds>(parts_.settings.sqs.cooldown);
    call.scheme = https ? "https" : "http";
    std::string action;
    const auto result = co_await run(call, action);

    const std::string request_id = to_string(request_ids_.next());
    if (!result && result.error().is(kInternalFailure)) {
        Poco::Logger::get("sqs").error(action + " failed request_id=" + request_id + " reason=\"" +
                                       result.error().message + "\"");
    }
    http::Reply reply = render(result, request, action, request_id);
    // The action is known only after the signature has been verified.
    if (const Action* found = find_action(action); found != nullptr && found->is_administrative()) {
        audit_call(call, action, reply.status);
    }
    if (std::ssize(reply.body) > ResponseBudget::kSmall) {
        reply.charge = parts_.responses.try_charge(std::ssize(reply.body));
        if (!reply.charge) { // only receives and lists are this large, and both can be repeated
            reply = render(fail(kServiceUnavailable, "Too many responses are waiting to be read."),
                           request, action, request_id);
            if (call.undelivered) {
                std::exchange(call.undelivered, nullptr)();
            }
        }
    }
    exchange->reply(std::move(reply), std::move(call.undelivered));
}

Response Service::run(Call& call, std::string& action) {
    QUEEN_TRY(const auth::Roles roles, authenticate(call));
    QUEEN_TRY(call.input, read_input(call.request));
    Input input(call.input);
    const bool json = speaks_json(call.request);
    action = json ? call.request.header("x-amz-target").substr(kTargetPrefix.size())
                  : input.string("Action").value_or("");
    if (action.empty()) {
        co_return fail(kUnknownOperation, "The request names no action.");
    }
    const bool on_queue = is_queue_path(call.request.path);
    const Action* found = find_action(action);
    if (found == nullptr ||
        (on_queue && !json && (action == "CreateQueue" || action == "ListQueues"))) {
        co_return fail(kInvalidAction,
                       "The action " + excerpt(action) + " is not valid for this endpoint.");
    }
    QUEEN_CHECK(authorize(call, *found, roles));

    if (found->target == Action::Target::queue || found->target == Action::Target::messages) {
        const bool from_path = on_queue && call.input.find("QueueUrl") == nullptr;
        const std::string name =
            queue_in_url(from_path ? call.request.path : input.required("QueueUrl"));
        QUEEN_CHECK(input.status());
        QUEEN_CHECK(call.allowed.check(name));
        auto lookup = found->target == Action::Target::messages
                          ? queues_.find_cached(call.tenant, name)
                          : queues_.find(call.tenant, name);
        QUEEN_TRY(call.queue, std::move(lookup));
        if (!call.queue) {
            co_return fail(no_such_queue());
        }
    }
    co_return co_await found->run(call);
}

ApiResult<auth::Roles> Service::authenticate(Call& call) const {
    const auto signature = read_signature(call.request);
    call.region =
        signature && is_identifier(signature->region) ? signature->region : kDefaultRegion;
    if (!parts_.settings.auth.enabled) {
        auto admission = tenants_.admit(call.request, {}, nullptr);
        if (admission.rejection) {
            return fail(kInvalidParameterValue,
                        parts_.settings.tenancy.header
                            ? "The header x-queen-tenant must be a UUID."
                            : "The header x-queen-tenant names another tenant, but tenancy.header "
                              "is off.");
        }
        call.tenant = std::move(admission.caller.tenant);
        return auth::Roles();
    }
    if (!signature) {
        return fail(signature.error());
    }
    const auto& keys = parts_.settings.sqs.keys;
    const auto key = std::ranges::find(keys, signature->key_id, &settings::SqsKey::id);
    if (key == keys.end()) {
        return fail(kInvalidClientTokenId,
                    "The security token included in the request is invalid.");
    }
    call.tenant = key->tenant;
    call.key_id = key->id;
    call.allowed.patterns = key->queues;
    if (auto valid = verify_signature(call.request, *signature, key->secret, SystemClock::wall());
        !valid) {
        return fail(std::move(valid).error());
    }
    if (const auto named = http::only_header(call.request, "x-queen-tenant");
        named != "" && parse_uuid(named.value_or("")) != parse_uuid(key->tenant)) {
        return fail(kInvalidParameterValue,
                    "The header x-queen-tenant does not name the tenant of the key.");
    }
    return roles_of(*key);
}

ApiResult<void> Service::authorize(const Call& call, const Action& action,
                                   auth::Roles roles) const {
    if (parts_.settings.auth.enabled) {
        if (!roles.may(action.level)) {
            return fail(kAccessDenied, "The role of the key " + call.key_id + " does not allow " +
                                           std::string(action.name) + ".");
        }
        if (action.target == Action::Target::account && call.allowed.limited()) {
            return fail(kAccessDenied, "The key " + call.key_id + " is limited to some queues.");
        }
        return {};
    }
    // A page can send a form or a GET to any address, so no action counts as a harmless read.
    if (const auto problem = http::foreign_page_problem(call.request, false, parts_.settings)) {
        return fail(kAccessDenied, std::string(*problem));
    }
    return {};
}

} // namespace queen::sqs
