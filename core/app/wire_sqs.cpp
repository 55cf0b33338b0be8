// Constructs the SQS API.
#include "app/broker_parts.hpp"
#include "broker/maintenance/scheduler.hpp"
#include "broker/queues/moves.hpp"
#include "http/routing/router.hpp"
#include "sqs/service.hpp"
#include "store/pool/executor.hpp"

namespace queen::app {

http::Handler& BrokerApp::Parts::make_sqs() {
    if (!settings.sqs.enabled) {
        return *routes;
    }
    moves = std::make_shared<broker::Moves>(*engine, *ticker, *executor);
    scheduler->add("adopt_moves", std::chrono::seconds{30},
                   [this](const broker::TaskLease& /*lease*/) { return moves->adopt(); });
    sqs_service = std::make_shared<sqs::Service>(
        sqs::Service::Parts{*engine, *moves, *executor, responses, settings, *routes});
    return *sqs_service;
}

} // namespace queen::app
