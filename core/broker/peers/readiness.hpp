#pragma once
#include "base/shared_probe.hpp"
#include "broker/engine.hpp"

namespace queen::broker {

/// Checks whether the database accepts writes, within a fixed time whatever the database does.
/// Concurrent checks share one statement, so health requests use at most one connection.
/// @thread any
class Readiness {
public:
    static constexpr std::chrono::seconds kTimeout{2};

    Readiness(store::Database& database, Ticker& ticker, const Clock& clock);

    /// The caller may continue on the ticker's thread, so the rest of its work must be short.
    /// @errors timeout, or the statement's error
    Task<Result<void>> check() { return probe_.get(); }

private:
    SharedProbe<void> probe_;
};

} // namespace queen::broker
