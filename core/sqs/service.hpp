#pragma once
#include "base/response_budget.hpp"
#include "base/workers.hpp"
#include "http/routing/access.hpp"
#include "model/uuid7.hpp"
#include "sqs/actions/action.hpp"

namespace queen::sqs {

/// Serves the SQS requests that reach the listener, and passes all others on.
class Service final : public http::Handler {
public:
    /// Everything outlives the service.
    struct Parts {
        broker::Engine& engine;
        broker::Moves& moves;
        Workers& workers;
        ResponseBudget& responses;
        const settings::Settings& settings;
        http::Handler& next;
    };
    explicit Service(const Parts& parts);

    /// @thread the network thread
    void handle(http::Request request, std::shared_ptr<http::Exchange> exchange) override;

private:
    Task<> serve(http::Request request, std::shared_ptr<http::Exchange> exchange);
    /// @param action receives the action's name as soon as it is known
    Response run(Call& call, std::string& action);
    /// Sets the call's tenant, key and region. @return the roles of its key, if it needs one
    ApiResult<auth::Roles> authenticate(Call& call) const;
    ApiResult<void> authorize(const Call& call, const Action& action, auth::Roles roles) const;

    const Parts parts_;
    const http::Access tenants_; ///< without authentication, it reads the tenant header
    Queues queues_;
    Uuid7 request_ids_;
};

} // namespace queen::sqs
