#include "http/routing/router.hpp"

#include "base/assert.hpp"
#include "base/await.hpp"
#include "base/response_budget.hpp"
#include "base/text/formatted.hpp"
#include "http/parsing/path.hpp"
#include "http/routing/audit_log.hpp"
#include "http/routing/browser_guard.hpp"
#include "http/routing/error_map.hpp"

#include <Poco/Logger.h>

namespace queen::http {
namespace {

Reply wrong_method(const std::vector<std::string_view>& allowed) {
    std::string list = joined(allowed);
    Reply reply = error_reply(405, "method_not_allowed", "method not allowed; allowed: " + list);
    reply.headers.emplace_back("Allow", std::move(list));
    return reply;
}

void audit_call(Call& call, const Route& route, int status) {
    const Request& request = call.request();
    const std::string action = std::string(route.method) + " " + std::string(route.pattern);
    const std::string target = request.path + (request.query.empty() ? "" : "?") + request.query;
    audit({action, call.subject(), call.tenant(), target, without_argument_values(request.body),
           status});
}

} // namespace

Routes::Routes(Services services)
    : services_(std::move(services)),
      access_(services_.verifier, services_.settings.auth, services_.settings.tenancy),
      table_(all_routes()),
      bodies_(static_cast<std::size_t>(services_.settings.limits.body_bytes),
              static_cast<std::size_t>(services_.settings.limits.bodies_in_flight_bytes)) {
    for (const Route& route : all_routes()) {
        details_.push_back({find_request_schema(route.method, route.pattern), policy_of(route)});
        QUEEN_ASSERT(details_.back().schema != nullptr, "openapi.json describes every route");
    }
}

const Routes::Details& Routes::details_of(const Route& route) const {
    return details_[static_cast<std::size_t>(&route - all_routes().data())];
}

void Routes::handle(Request request, std::shared_ptr<Exchange> exchange) {
    auto segments = decode_path(request.path);
    if (!segments) {
        exchange->reply(error_reply(segments.error()));
        return;
    }
    RouteTable::Match match = table_.find(request.method, *segments);
    if (match.route == nullptr) {
        Reply reply = match.allowed.empty() ? error_reply(404, "no_such_route", "Not Found")
                                            : wrong_method(match.allowed);
        if (!access_.asks()) {
            exchange->reply(std::move(reply));
            return;
        }
        services_.workers.post([this, request = std::move(request), exchange = std::move(exchange),
                                segments = *segments, reply = std::move(reply)]() mutable {
            exchange->reply(access_.admit(request, segments, nullptr).rejection.value_or(reply));
        });
        return;
    }
    const auto& schema = *details_of(*match.route).schema;
    spawn(serve(std::make_unique<Call>(services_, std::move(request), std::move(exchange),
                                       std::move(match.parameters), schema, warning_log_),
                *match.route, std::move(*segments)));
}

Task<> Routes::serve(std::unique_ptr<Call> call, const Route& route,
                     std::vector<std::string> segments) {
    co_await switch_to(services_.workers);
    Result<Reply> response;
    try {
        auto admission = access_.admit(call->request(), segments, &route);
        if (admission.unknown_key) {
            co_await services_.verifier->await_keys(services_.workers);
            admission = access_.admit(call->request(), segments, &route);
        }
        if (auto rejection = admit(*call, route, std::move(admission))) {
            response = std::move(*rejection);
        } else {
            response = co_await route.handle(*call);
        }
    } catch (const std::exception& exception) {
        Poco::Logger::get("http").error("request failed method=" + call->request().method +
                                        " path=" + call->request().path + " reason=\"" +
                                        exception.what() + "\"");
        response = error_reply({Errc::internal, "internal error; see the broker's log", {}});
    }
    Reply reply = response ? std::move(*response) : error_reply(response.error(), route.failure);
    // Anyone can cause a 401, so logging it would let a stranger flood the log.
    if ((details_of(route).policy.audit == Audit::yes || call->audited()) && reply.status != 401) {
        audit_call(*call, route, reply.status);
    }
    call->reply(std::move(reply));
}

std::optional<Reply> Routes::admit(Call& call, const Route& route, Admission admission) {
    call.admit(std::move(admission.caller));
    if (admission.rejection) {
        return std::move(admission.rejection);
    }
    if (auto rejected =
            reject_foreign_page(call.request(), route, call.identity().roles, services_.settings)) {
        return rejected;
    }
    const auto check_token = [&] {
        return check_reach(details_of(route).policy.reach, call.identity(), call.parameter("queue"),
                           call.query());
    };
    if (const auto valid = call.check_parameters()
                               .and_then([&] { return call.check_query(); })
                               .and_then(check_token);
        !valid) {
        return error_reply(valid.error());
    }
    auto reservation = bodies_.decode(call.request());
    if (!reservation) {
        return std::move(reservation.error());
    }
    call.hold(std::move(*reservation));
    if (std::ssize(call.request().body) >
        ResponseBudget::kSmall) { // a response has a result for each item
        if (const auto room = call.admit_large_response(); !room) {
            return error_reply(room.error());
        }
    }
    if (!route.checks_body) {
        (void)call.check().check_body(call.request().body); // the route reports invalid JSON
    }
    if (const auto& rejection = call.check().rejection()) { // ignoring a part of it could do harm
        return error_reply({Errc::invalid_argument, *rejection, {}});
    }
    return std::nullopt;
}

} // namespace queen::http
