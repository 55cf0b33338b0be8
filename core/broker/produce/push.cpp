#include "broker/produce/push.hpp"

#include "base/text/formatted.hpp"
#include "broker/peers/switches.hpp"
#include "broker/produce/delayed_push.hpp"
#include "broker/push/pending_limits.hpp"
#include "broker/spool/spool.hpp"

#include <algorithm>

namespace queen::broker {

Task<Result<PushResults>> push(Engine& engine, PushRequest& request) {
    if (request.items.size() > kMaxPushItems) {
        co_return fail(Errc::too_large,
                       formatted("more than {} items in one request", kMaxPushItems));
    }
    if (request.items.empty()) {
        co_return PushResults();
    }
    if (engine.pending_limits.any()) {
        QUEEN_CHECK(engine.pending_limits.admit(request));
    }
    if (std::ranges::any_of(request.items, is_delayed)) {
        co_return co_await push_with_delays(engine, request);
    }
    co_return co_await engine.spool.push(request);
}

bool is_spooling(const Engine& engine) {
    return engine.switches.push_maintenance() || engine.spool.status().replay_failing;
}

SpoolStatus spool_status(const Engine& engine) {
    return engine.spool.status();
}

} // namespace queen::broker
