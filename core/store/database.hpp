#pragma once
#include "base/task.hpp"
#include "store/query.hpp"

namespace queen::store {

/// Runs statements, each in a transaction of its own. The task continues on a worker, after the
/// connection has been returned to the pool.
/// @thread any
class Database {
public:
    virtual ~Database() = default;

    /// @errors unavailable (no connection in time), timeout, shutting_down, or the code that the
    /// SQLSTATE maps to. After an error without a SQLSTATE, the statement may have committed.
    template <class R>
    Task<Result<R>> run(Bound<R> bound) {
        const auto rows = co_await execute(bound);
        co_return read_result<R>(rows);
    }

private:
    virtual Task<Result<Rows>> execute(const Invocation& invocation) = 0;
};

} // namespace queen::store
