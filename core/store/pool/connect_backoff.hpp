// Decides when to try to connect again after a failure. There are two kinds.
//
// If other connections are open, the database has reached a connection limit. Jobs then share the
// open connections, and while any job waits, one more connection is tried at the longest interval.
//
// If no connection is open, it is an outage. Jobs fail at once until the backoff has passed, and
// then one job at a time tries to connect. The backoff doubles with each failure, and the first
// success ends the outage.
#pragma once
#include "base/result.hpp"

#include <queen/plugin/types.hpp>

#include <chrono>
#include <string>

namespace queen::store {

/// Locks: every function requires the executor's mutex.
class ConnectBackoff {
public:
    enum class Attempt {
        ordinary,
        outage_probe, ///< the only attempt during an outage
        limit_probe   ///< made on behalf of no job
    };

    ConnectBackoff(std::chrono::milliseconds first, std::chrono::milliseconds longest)
        : first_(first), longest_(longest) {}

    bool outage() const { return outage_.active; }
    bool limited() const { return limit_.active; }
    bool limit_probe_due(SteadyTime now) const { return limit_.active && now >= limit_.retry_at; }
    /// When to check limit_probe_due() next; max() if there is no limit.
    SteadyTime next_limit_probe(SteadyTime now) const;

    /// For a job that has no open connection to wait for, which ends a limit.
    /// @errors unavailable: the job must not try, because of an outage
    Result<Attempt> begin_attempt(SteadyTime now);
    Attempt begin_limit_probe();
    /// @param others_live whether another connection is open or about to connect
    void end_attempt(Attempt attempt, const Result<void>& connected, bool others_live,
                     SteadyTime now);

    /// A statement that succeeds shows that a limit is not the start of an outage. The first time,
    /// this logs the limit.
    void statement_succeeded(std::size_t pool_size);

private:
    struct Outage {
        bool active = false;
        bool probing = false;
        SteadyTime retry_at{};
        std::chrono::milliseconds backoff{0};
        std::string error;
    };
    struct Limit {
        bool active = false;
        bool logged = false;
        SteadyTime retry_at{};
        std::string error;
    };

    void extend_outage(const std::string& error, SteadyTime now);

    const std::chrono::milliseconds first_, longest_;
    Outage outage_;
    Limit limit_;
};

} // namespace queen::store
