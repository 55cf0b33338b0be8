#pragma once
#include "broker/ack/cursor_acks.hpp"
#include "broker/pop/claims.hpp"
#include "store/batcher.hpp"

#include <variant>

namespace queen::broker {

/// The statement of the common ack and the common claim. Concurrent requests of both kinds share a
/// round trip and a commit, and the acks apply first.
/// @thread any
class ConsumerBatches {
public:
    /// The requests of one kind share statements.
    enum class Kind {
        ordered,
        shared,  ///< `ordering: none`; these statements may wait for a cursor
        separate ///< claims that cannot share a statement with an ack
    };
    using Runs = std::span<const CompletedRun>;
    /// One for each run; nullopt if the statement skipped it.
    using Effects = std::vector<std::optional<AckEffect>>;

    /// Bounds how long the cursors of one statement stay locked. A guess.
    static constexpr std::size_t kMaxRuns = 512;

    /// @param max_batches upper bound of the concurrent statements of each kind
    ConsumerBatches(store::Database& database, SegmentCache& cache, Workers& workers,
                    const Clock& clock, std::size_t max_batches = Permits::kMinLimit);

    /// @param runs at most kMaxRuns
    /// @param start with `later`, the caller must call start_waiting()
    Task<Result<Effects>> complete(Runs runs, Kind kind, SteadyTime deadline,
                                   store::Start start = store::Start::now);
    Task<Result<ClaimResult>> claim(ListClaim claim, SteadyTime deadline);
    void start_waiting();

    Permits::Stats permits(Kind kind) const;

    using Request = std::variant<Runs, ListClaim>;
    using Outcome = std::variant<Effects, ClaimResult>;

private:
    using Batcher = store::Batcher<Request, Outcome>;

    std::array<Batcher, 3> batchers_; ///< by Kind
};

} // namespace queen::broker
