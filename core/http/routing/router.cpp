#include "http/routing/router.hpp"

#include "base/assert.hpp"
#include "base/response_budget.hpp"
#include "http/parsing/path.hpp"
#include "http/routing/browser_guard.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

using Segments = std::vector<std::string>;

Reply wrong_method(const std::vector<std::string_view>& allowed) {
    std::string list;
    for (const std::string_view method : allowed) {
        list.append(list.empty() ? "" : ", ").append(method);
    }
    Reply reply = error_reply(405, "method_not_allowed", "method not allowed; allowed: " + list);
    reply.headers.emplace_back("Allow", std::move(list));
    return reply;
}

/// Runs the handler, unless ignoring a part of the request could do harm.
void check_and_handle(const Route& route, const std::shared_ptr<Call>& call) {
    if (!route.checks_body) {
        call->check().check_body(call->request().body);
    }
    if (const auto& rejection = call->check().rejection()) {
        call->reply(error_reply({Errc::invalid_argument, *rejection, {}}));
    } else if (route.handle.run != nullptr) {
        spawn(call->serve(route));
    } else {
        route.handle.with_callbacks(call);
    }
}

} // namespace

Routes::Routes(Services services)
    : services_(std::move(services)),
      access_(services_.verifier, services_.settings.auth, services_.settings.tenancy),
      table_(all_routes()),
      bodies_(static_cast<std::size_t>(services_.settings.limits.body_bytes),
              static_cast<std::size_t>(services_.settings.limits.bodies_in_flight_bytes)) {
    for (const Route& route : all_routes()) {
        schemas_.push_back(find_request_schema(route.method, route.pattern));
        QUEEN_ASSERT(schemas_.back() != nullptr, "openapi.json describes every route");
    }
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
            const auto admitted = access_.admit(request, segments, nullptr);
            exchange->reply(admitted ? reply : admitted.error());
        });
        return;
    }
    const auto& schema = *schemas_[static_cast<std::size_t>(match.route - all_routes().data())];
    auto call = std::make_shared<Call>(services_, std::move(request), std::move(exchange),
                                       std::move(match.parameters), schema, warning_log_);
    services_.workers.post([this, call = std::move(call), route = match.route,
                            segments = access_.asks() ? std::move(*segments) : Segments()] {
        call->guard([&] {
            auto admitted = access_.admit(call->request(), segments, route);
            if (!admitted) {
                call->reply(std::move(admitted.error()));
                return;
            }
            if (auto rejected = reject_foreign_page(call->request(), *route,
                                                    admitted->identity.roles, services_.settings)) {
                call->reply(std::move(*rejected));
                return;
            }
            call->admit(std::move(*admitted));
            if (auto names = call->check_parameters(); !names) {
                call->reply(error_reply(names.error()));
            } else if (auto query = call->check_query(); !query) {
                call->reply(error_reply(query.error()));
            } else if (auto body = bodies_.decode(call->request()); !body) {
                call->reply(std::move(body.error()));
            } else if (std::ssize(call->request().body) <= ResponseBudget::kSmall ||
                       call->admit_large_response()) { // a response has a result for each item
                call->hold(std::move(*body));
                check_and_handle(*route, call);
            }
        });
    });
}

} // namespace queen::http
