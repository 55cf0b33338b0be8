#pragma once
#include "store/database.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/statement_counters.hpp"

namespace queen::store {

/// Runs statements on the executor's connections, and counts them.
class PooledDatabase final : public Database {
public:
    /// @param wait the longest wait for a connection, for statements without a deadline
    PooledDatabase(Executor& executor, const Clock& clock, std::chrono::milliseconds wait)
        : executor_(executor), counters_(clock), clock_(clock), wait_(wait) {}

    const StatementCounters& statements() const noexcept { return counters_; }

private:
    Task<Result<Rows>> execute(const Invocation& call) override {
        return suspend<Result<Rows>>([this, &call](Resume<Result<Rows>> resume) {
            const QueryOptions& options = call.query->options;
            executor_.submit(
                {call.lane, call.owner}, call.deadline ? *call.deadline : clock_.now() + wait_,
                [this, &call](Session& session) {
                    return counters_.run(session, call.query->statement, call.parameters);
                },
                std::move(resume), options.repeat);
        });
    }

    Executor& executor_;
    StatementCounters counters_;
    const Clock& clock_;
    const std::chrono::milliseconds wait_;
};

} // namespace queen::store
