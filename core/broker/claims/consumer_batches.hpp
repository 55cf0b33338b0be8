#pragma once
#include "broker/claims/claims.hpp"
#include "broker/claims/completion.hpp"
#include "broker/claims/stuck_cursors.hpp"
#include "store/batcher.hpp"
#include "store/waiting_batchers.hpp"

#include <variant>

namespace queen::broker {

/// Identifies a queue among those whose statements may wait.
std::size_t shared_queue_id(std::string_view tenant, std::string_view queue);

/// The statement of the common ack and the common claim. Concurrent requests of both kinds share a
/// round trip and a commit, and the acks apply first.
///
/// A statement that queues share never waits for a lock. All consumers of a queue without ordering
/// lock the same cursors. When they meet a lock, they continue in statements of that queue alone,
/// which wait.
/// @thread any
class ConsumerBatches {
public:
    /// The requests of one kind share statements.
    enum class Kind {
        ordered,
        shared,  ///< `ordering: none`
        separate ///< claims that cannot share a statement with an ack
    };
    using Completions = std::span<const Completion>;
    /// One for each completion; nullopt if the statement skipped it.
    using Effects = std::vector<std::optional<AckEffect>>;

    /// Runs before any request of the statement continues, so a source learns of an ack before it
    /// learns of the claim that followed it.
    using OnCompleted = std::function<void(const Completion&, const AckEffect&)>;

    /// Bounds how long the cursors of one statement stay locked. A guess.
    static constexpr std::size_t kMaxCompletions = 512;

    /// @param max_batches upper bound of the concurrent statements of each kind
    ConsumerBatches(store::Database& database, SegmentCache& cache, Workers& workers,
                    const Clock& clock, std::size_t max_batches = Permits::kMinLimit,
                    OnCompleted on_completed = {});

    /// @param completions at most kMaxCompletions
    /// @param shared_queue see AckRegistry::Origin
    /// @param start with `later`, the caller must call start_waiting()
    Task<Result<Effects>> complete(Completions completions, std::optional<std::size_t> shared_queue,
                                   SteadyTime deadline, store::Start start = store::Start::now);
    Task<Result<ClaimResult>> claim(ListClaim claim, SteadyTime deadline);
    void start_waiting();

    Permits::Stats permits(Kind kind) const;

    using Request = std::variant<Completions, ListClaim>;
    using Outcome = std::variant<Effects, ClaimResult>;

private:
    using Batcher = store::Batcher<Request, Outcome>;

    Batcher& batcher_of(Kind kind) { return batchers_.at(static_cast<std::size_t>(kind)); }
    Task<Result<Effects>> complete_skipped(Completions completions, Effects effects,
                                           std::size_t queue, SteadyTime deadline);

    const OnCompleted on_completed_;
    std::array<Batcher, 3> batchers_;         ///< by Kind
    store::WaitingBatchers<Batcher> waiting_; ///< by queue
    StuckCursors stuck_;
};

} // namespace queen::broker
