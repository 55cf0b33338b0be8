#pragma once
#include "base/burst_workers.hpp"
#include "base/response_budget.hpp"
#include "base/workers.hpp"
#include "broker/fetch/fetch_response.hpp"
#include "broker/pop/long_poll.hpp"
#include "metrics/queue_events.hpp"

#include <atomic>
#include <memory>
#include <stop_token>

namespace queen::store {
template <class Request, class Outcome>
class Batcher;
}

namespace queen::broker {

struct FetchRequest {
    std::string tenant;
    std::vector<FetchEntry> entries;
    std::chrono::milliseconds max_wait{0};
    std::int64_t min_bytes = 1;
};

/// Reads messages by offset, without a lease. A fetch that has to wait is parked like a pop.
/// Waiting fetches poll the bounds of their partitions in a shared statement, and read again only
/// if these have moved.
/// @thread worker
class Fetcher {
public:
    struct Options {
        std::int64_t max_bytes = 0;             ///< of one response
        std::size_t max_parked = 0;             ///< pops and fetches together; 0: no limit
        std::chrono::milliseconds wait{30'000}; ///< the longest wait for a poll to start
        const Cipher* cipher = nullptr;
        ResponseBudget* responses = nullptr;    ///< may lower `max_bytes`; null: no total limit
        metrics::QueueEvents* events = nullptr; ///< receives unreadable messages; may be null
    };

    Fetcher(store::Database& database, Parking& parking, Workers& workers, Ticker& ticker,
            const Clock& clock, Options options);
    ~Fetcher();

    /// @param stop ends the wait
    /// @return the response as JSON
    /// @errors those of the database; overloaded
    Task<Result<std::string>> fetch(const FetchRequest& request, std::stop_token stop);

private:
    struct Progress;
    using BoundsReads = store::Batcher<const FetchRequest*, std::vector<LogBounds>>;

    Task<Result<PollOutcome>> poll(const FetchRequest& request, Progress& progress, bool again);

    store::Database& database_;
    const Clock& clock_;
    const Options options_;
    BurstWorkers burst_;
    const LongPoll long_poll_;
    const std::unique_ptr<BoundsReads> bounds_;
    std::atomic<std::uint64_t> fetches_{0};
};

} // namespace queen::broker
