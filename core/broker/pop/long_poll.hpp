#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/long_polling/parking.hpp"

#include <functional>
#include <optional>
#include <stop_token>

namespace queen::broker {

/// The result of one poll for messages.
struct PollOutcome {
    bool took = false;
    bool more = false; ///< another pop of the scope may find messages too
    bool over = false; ///< nothing was taken, and there is nothing to wait for
    SteadyTime next_due = SteadyTime::max(); ///< when the source expects a message
    /// The pop waits for a fuller batch, or for a source that is loading. Only the latter holds a
    /// pop that does not wait.
    std::optional<SteadyTime> hold_until;
    std::uint64_t need = 0;   ///< with hold_until: the size of the batch
    bool source_idle = false; ///< see Parking::park()
};

/// Polls and parks in turn, until a poll takes messages, the deadline passes or the client leaves.
/// It knows nothing of the database, so a test can step through every interleaving.
///
/// Invariant: a wake-up is used by a poll that starts after it, or passed on to another pop.
struct LongPoll {
    enum class End { taken, empty, abandoned };
    /// @param again the pop has polled before
    using Poll = std::function<Task<Result<PollOutcome>>(bool again)>;

    /// @param scope what the pop waits for
    /// @param deadline nullopt for a pop that does not wait
    /// @errors that of the poll, if the pop does not wait; overloaded if too many pops are parked
    Task<Result<End>> run(WaitScope scope, std::optional<SteadyTime> deadline,
                          std::stop_token client_gone, Poll poll) const;

    Parking& parking;
    Workers& workers;
    Workers& burst; ///< runs the periodic polls and the timeouts; see BurstWorkers
    Ticker& ticker;
    const Clock& clock;
    std::size_t max_parked = 0; ///< 0: no limit
};

} // namespace queen::broker
