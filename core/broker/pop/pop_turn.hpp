#pragma once
#include "base/result.hpp"
#include "base/workers.hpp"
#include "broker/pop/parking.hpp"

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

namespace queen::broker {

/// What one look at the store brought.
struct LookOutcome {
    bool took = false;
    bool more = false; ///< something else is, or may be, ready for another waiter of the scope
    bool over = false; ///< nothing taken, and nothing to wait for: the answer is due at once
    std::optional<Error> error;
    SteadyTime next_due = SteadyTime::max(); ///< nothing taken: when the source expects something
    /// Something is there that was not taken, since more may come until then (MW-1), or the
    /// source is loading. Only the latter holds a pop that does not wait.
    std::optional<SteadyTime> hold_until;
    std::uint64_t need = 0;   ///< with hold_until: how much is wanted
    bool source_idle = false; ///< see Parking::park()
};

/// One pop's way through its scope: ticket, look, answer or park, until something was taken, the
/// deadline passed or the client went. Knows nothing of stores: the look and the answer are given,
/// which is what lets a test step every interleaving.
///
/// Invariant: a wake handed to this turn is used by a look that begins after it, or passed on; a
/// held turn has used it once it knows that it still lacks something and nobody else was in line.
/// Locks: none; the steps follow each other, only abandon() and the deadline come from outside.
class PopTurn final : public Waiter, public std::enable_shared_from_this<PopTurn> {
public:
    enum class End { taken, empty, failed, crowded, abandoned };
    /// Starts a look; `done` runs once, on a worker. `again`: a re-poll of a pop that waits.
    using Look = std::function<void(bool again, std::function<void(LookOutcome)> done)>;
    /// The end, once. `error` with End::failed.
    using Answer = std::function<void(End, std::optional<Error> error)>;

    struct Waiting {
        bool wait = false;
        SteadyTime deadline{};       ///< of a waiting pop
        std::size_t most_parked = 0; ///< End::crowded beyond; 0: no limit
    };

    /// @param burst runs the periodic polls and the timeouts; see BurstWorkers
    PopTurn(Parking& parking, Workers& workers, Workers& burst, Ticker& ticker, const Clock& clock,
            const WaitScope& scope, Waiting waiting, Look look, Answer answer);
    ~PopTurn() override;

    void start();   ///< @thread worker
    void abandon(); ///< @thread any

private:
    void resume() override;
    void resume_soon() override;
    void look();
    void begin_look(bool again);
    void looked(const LookOutcome& outcome);
    void park(SteadyTime next_due, bool source_idle);
    void hold(SteadyTime until, std::uint64_t need);
    void hold_over();
    void expire();
    void finish(End end, std::optional<Error> error = {});

    Parking& parking_;
    Workers& workers_;
    Workers& burst_;
    Ticker& ticker_;
    const Clock& clock_;
    const Waiting waiting_;
    Look look_;
    Answer answer_;
    std::unique_ptr<Parking::Place> place_;
    Ticker::Id deadline_timer_ = 0;
    Ticker::Id hold_timer_ = 0;
    std::atomic<bool> held_{false}; ///< the last look was worth nothing but this turn's patience
    std::atomic<bool> gone_{false};
    std::atomic<bool> ended_{false};
};

} // namespace queen::broker
