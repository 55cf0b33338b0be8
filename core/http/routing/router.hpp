// Passes a request to its route's handler. The network thread only decodes the path and finds the
// route. Everything that parses a body, calls a plugin or uses the database runs on a worker.
#pragma once
#include "http/routing/body_decoder.hpp"
#include "http/routing/call.hpp"
#include "http/routing/route_policy.hpp"
#include "http/routing/route_table.hpp"

namespace queen::http {

/// With authentication on, only a caller with a token learns that a path does not exist.
class Routes : public Handler {
public:
    explicit Routes(Services services);
    /// @thread the front's
    void handle(Request request, std::shared_ptr<Exchange> exchange) override;

private:
    struct Details {
        const RequestSchema* schema;
        RoutePolicy policy;
    };

    const Details& details_of(const Route& route) const;
    Task<> serve(std::unique_ptr<Call> call, const Route& route, std::vector<std::string> segments);
    /// Checks everything that comes before the handler. @return the response if it is rejected
    std::optional<Reply> admit(Call& call, const Route& route, Admission admission);

    Services services_;
    Access access_;
    RouteTable table_;
    BodyDecoder bodies_;
    std::vector<Details> details_;                     ///< by position in all_routes()
    LogThrottle warning_log_{std::chrono::minutes(1)}; ///< by route
};

} // namespace queen::http
