#include "store/pool/connect_backoff.hpp"

#include "base/text/formatted.hpp"
#include "store/loggers.hpp"

#include <algorithm>
#include <utility>

namespace queen::store {

SteadyTime ConnectBackoff::next_limit_probe(SteadyTime now) const {
    if (!limit_.active) {
        return SteadyTime::max();
    }
    // A probe that is due is made only while a job waits, so the check is repeated until then.
    return limit_.retry_at > now ? limit_.retry_at : now + longest_;
}

Result<ConnectBackoff::Attempt> ConnectBackoff::begin_attempt(SteadyTime now) {
    limit_.active = false;
    if (!outage_.active) {
        return Attempt::ordinary;
    }
    if (outage_.probing || now < outage_.retry_at) {
        return fail(Errc::unavailable, outage_.error);
    }
    outage_.probing = true;
    return Attempt::outage_probe;
}

ConnectBackoff::Attempt ConnectBackoff::begin_limit_probe() {
    limit_.retry_at = SteadyTime::max();
    return Attempt::limit_probe;
}

void ConnectBackoff::end_attempt(Attempt attempt, const Result<void>& connected, bool others_live,
                                 SteadyTime now) {
    if (attempt == Attempt::outage_probe) {
        outage_.probing = false;
    } else if (attempt == Attempt::limit_probe) {
        limit_.active = false;
    }
    if (connected) {
        if (outage_.active) {
            executor_logger().information("database connection restored");
        }
        outage_ = {};
        return;
    }
    limit_.active = !outage_.active && others_live;
    if (limit_.active) {
        limit_.retry_at = now + longest_;
        limit_.error = connected.error().message;
    } else {
        extend_outage(connected.error().message, now);
    }
}

void ConnectBackoff::extend_outage(const std::string& error, SteadyTime now) {
    if (!outage_.active) {
        outage_.backoff = first_;
        executor_logger().error("cannot connect to the database error=\"" + error + "\"");
    } else if (now >= outage_.retry_at) { // concurrent failures count once
        outage_.backoff = std::min(outage_.backoff * 2, longest_);
    }
    outage_.active = true;
    outage_.retry_at = now + outage_.backoff;
    outage_.error = error;
}

void ConnectBackoff::statement_succeeded(std::size_t pool_size) {
    if (limit_.active && !std::exchange(limit_.logged, true)) {
        executor_logger().warning(
            formatted("the database accepts fewer connections than database.sessions; using those "
                      "that are open sessions={} error=\"{}\"",
                      pool_size, limit_.error));
    }
}

} // namespace queen::store
