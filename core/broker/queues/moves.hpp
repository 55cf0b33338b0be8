#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"

#include <string>
#include <vector>

namespace queen::broker {

/// A task that moves the waiting messages of a queue, usually a redrive queue, to other queues.
struct Move {
    static constexpr std::string_view kRunning = "running";
    /// The failure of a move whose destination does not exist.
    static constexpr std::string_view kNoDestination = "the destination queue does not exist";

    Uuid id{};
    std::string tenant{}, source{};
    std::string destination{};   ///< empty: each message returns to its RedriveOrigin
    std::int32_t per_second = 0; ///< 0: no limit
    std::int64_t total = 0;      ///< the messages that were waiting at the start
    std::int64_t moved = 0;
    std::string status{}; ///< running, completed, cancelled or failed
    std::string failure{};
    WallTime started_at{};
};

/// Runs moves. A move is a consumer in queue mode that pushes and acks each batch in one
/// transaction, so no message is lost or repeated even if two brokers run the same move. A moved
/// message gets a new id and keeps its partition.
/// @thread any
class Moves {
public:
    Moves(Engine& engine, Ticker& ticker, Workers& workers)
        : engine_(engine), ticker_(ticker), workers_(workers) {}

    /// Records a move and runs it in the background.
    /// @param move has its tenant, source, destination and rate
    /// @return its id; nullopt if the source already has a running move
    Task<Result<std::optional<Uuid>>> start(Move move);
    /// The last ten moves out of a queue, newest first.
    Task<Result<std::vector<Move>>> list(std::string_view tenant, std::string_view source);
    /// A batch that is under way still moves.
    Task<Result<void>> cancel(const Move& move);
    /// Continues the moves that a stopped broker or a database error has interrupted.
    Task<Result<void>> adopt();

private:
    Task<> run(Move move);
    Task<Result<void>> move_all(Move& move);

    Engine& engine_;
    Ticker& ticker_;
    Workers& workers_;
};

} // namespace queen::broker
