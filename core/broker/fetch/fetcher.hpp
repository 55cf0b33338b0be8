#pragma once
#include "base/burst_workers.hpp"
#include "base/response_budget.hpp"
#include "broker/pop/parking.hpp"
#include "model/encryption.hpp"
#include "ports/fetch_store.hpp"

namespace queen::broker {

struct FetchRequest {
    std::string tenant;
    std::vector<FetchEntry> entries;
    std::chrono::milliseconds max_wait{0};
    std::int64_t min_bytes = 1;
};

/// Reads messages by offset. A fetch that has to wait is parked like a pop. Waiting fetches
/// poll the bounds of their partitions in a shared statement, and read again only if these moved.
/// @thread worker
class Fetcher {
public:
    struct Options {
        std::int64_t max_bytes = 0; ///< of one response
        std::size_t max_parked = 0; ///< pops and fetches together; 0: no limit
        const Cipher* cipher = nullptr;
        ResponseBudget* responses = nullptr; ///< may lower `max_bytes`; null: no total limit
    };

    Fetcher(FetchStore& store, Parking& parking, Workers& workers, Ticker& ticker,
            const Clock& clock, Options options)
        : store_(store), parking_(parking), workers_(workers), ticker_(ticker), clock_(clock),
          options_(options) {}

    /// Passes the response body to `done`. The returned function cancels the wait from any thread,
    /// after which `done` might not run.
    /// @errors (to done) those of the store; overloaded
    std::function<void()> fetch(FetchRequest request, Done<std::string> done);

private:
    WaitScope scope_of(const FetchRequest& request);

    FetchStore& store_;
    Parking& parking_;
    Workers& workers_;
    Ticker& ticker_;
    const Clock& clock_;
    const Options options_;
    BurstWorkers burst_{workers_, ticker_, clock_};
    std::atomic<std::uint64_t> fetches_{0};
};

} // namespace queen::broker
