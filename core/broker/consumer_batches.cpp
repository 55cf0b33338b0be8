#include "broker/consumer_batches.hpp"

#include "base/assert.hpp"
#include "broker/candidates/backlog.hpp"
#include "broker/pop/claim_rows.hpp"
#include "broker/pop/claimed_segments.hpp"
#include "store/row_batcher.hpp"

namespace queen::broker {
namespace {

using namespace store;
using Kind = ConsumerBatches::Kind;
using Runs = ConsumerBatches::Runs;
using Effects = ConsumerBatches::Effects;
using Request = ConsumerBatches::Request;
using Outcomes = std::vector<std::optional<ConsumerBatches::Outcome>>;

/// A candidate counts as two runs. Each may need an advisory lock to create its cursor.
constexpr std::size_t kCandidateWeight = 2;

/// Acks do not wait for a pop that may take more messages than this. In one statement with their
/// acks, pops of 100 were 8% slower.
constexpr std::int32_t kMaxSharingPop = 16;

struct Candidate {
    Text queue, partition;
};
struct ListedPop {
    std::int32_t end; ///< the position of its last candidate
    ClaimTerms terms;
    bool skip_window;
};
struct Row {
    ClaimRow claim;
    std::optional<std::int64_t> completed, conflated; ///< set in the row of a run
};
struct BacklogRow {
    Row row;
    Backlogs backlogs;
};

#define QUEEN_CONSUME                                                                              \
    "queen.log_consume_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, " \
    "$17, $18, $19, $20, $21, $22, $23)"

template <class R, class... More>
using Consume = Query<std::vector<R>(Runs, std::vector<Candidate>, std::vector<ListedPop>,
                                     bool shared, Bytea cached, More...)>;

// The first three differ only in their metrics and priority.
const Consume<Row> kPopList{"pop_list", "select * from " QUEEN_CONSUME, {.lane = Lane::pop}};
const Consume<Row> kPinned{"pop_specific", "select * from " QUEEN_CONSUME, {.lane = Lane::pop}};
const Consume<Row> kBoth{"ack_and_pop", "select * from " QUEEN_CONSUME, {.lane = Lane::ack}};
const Consume<BacklogRow, std::vector<bool>> kListWithBacklogs{
    "pop_list_backlog",
    "select r.*, b.* from " QUEEN_CONSUME " r, queen.log_backlogs_v1("
    "case when $24[r.pop] then array[r.partition_id] end, $11[r.pop], "
    "coalesce(r.batch_end, -1)) b",
    {.lane = Lane::pop}};
const Query<std::vector<ForItem<AckEffect>>(Runs)> kComplete{
    "ack_multi",
    "select * from queen.log_complete_v1($1, $2, $3, $4, $5, $6)",
    {.lane = Lane::ack}};

/// One statement.
class Batch {
public:
    Batch(SegmentCache& cache, std::span<const Request> requests)
        : requests_(requests), segments_(cache) {
        for (const Request& request : requests) {
            std::visit([this](const auto& part) { add(part); }, request);
        }
        effects_.resize(runs_.size());
        results_.resize(claims_.size());
    }

    Task<Result<Outcomes>> run(Database& database, Kind kind, SteadyTime deadline) {
        const bool shared = kind == Kind::shared;
        const std::string cached = segments_.listing();
        if (claims_.empty() && !shared) {
            QUEEN_TRY(effects_,
                      run_for_items(database, kComplete(runs_).until(deadline), runs_.size()));
        } else if (std::ranges::find(backlogs_, true) != backlogs_.end()) {
            QUEEN_TRY(auto rows, database.run(kListWithBacklogs(runs_, candidates_, pops_, shared,
                                                                cached, backlogs_)
                                                  .until(deadline)
                                                  .accepting_unreplicated(auto_ack_)));
            const auto claim_of = [](const BacklogRow& row) -> auto& {
                return row.row.claim;
            };
            for (BacklogRow* row : by_candidate(rows, claim_of)) {
                read(row->row, row->backlogs.at(0, ClockPair()));
            }
        } else {
            const Consume<Row>& query = !runs_.empty() ? kBoth : pinned_ ? kPinned : kPopList;
            QUEEN_TRY(auto rows, database.run(query(runs_, candidates_, pops_, shared, cached)
                                                  .until(deadline)
                                                  .accepting_unreplicated(auto_ack_)));
            for (Row* row : by_candidate(rows, &Row::claim)) {
                read(*row, std::nullopt);
            }
        }
        co_return outcomes();
    }

private:
    void add(Runs runs) { runs_.insert(runs_.end(), runs.begin(), runs.end()); }

    void add(const ListClaim& claim) {
        std::int32_t likely = std::min(claim.terms.partitions, claim.terms.messages);
        for (const std::string& partition : claim.partitions) {
            candidates_.push_back({claim.queue, partition});
            if (likely-- > 0) {
                segments_.expect({claim.terms.tenant.text, claim.queue, partition});
            }
        }
        claims_.push_back(&claim);
        pops_.push_back(
            {static_cast<std::int32_t>(candidates_.size()), claim.terms, claim.skip_window});
        backlogs_.push_back(claim.backlog);
        auto_ack_ = auto_ack_ || claim.terms.auto_ack;
        pinned_ = pinned_ && claim.pinned;
    }

    void read(Row& row, std::optional<plugin::Backlog> backlog) {
        ClaimRow& claim = row.claim;
        const std::size_t index = claim.pop - 1;
        if (!row.completed) {
            add_row(results_.at(index), claim, claims_.at(index)->terms.auto_ack, backlog);
            return;
        }
        const bool released = claim.verdict == "released";
        effects_.at(index) = {.queue = std::move(claim.queue).value(),
                              .partition = std::move(claim.partition).value(),
                              .completed = *row.completed,
                              .conflated = row.conflated.value(),
                              .released = released,
                              .covered = released};
    }

    Outcomes outcomes() {
        for (std::size_t i = 0; i < results_.size(); ++i) {
            if (auto& result = results_[i]) {
                segments_.keep(claims_[i]->terms.tenant.text, *result);
            }
        }
        Outcomes all;
        all.reserve(requests_.size());
        auto effect = std::make_move_iterator(effects_.begin());
        auto result = results_.begin();
        for (const Request& request : requests_) {
            auto& outcome = all.emplace_back();
            if (const auto* runs = std::get_if<Runs>(&request)) {
                outcome = Effects(effect, effect + std::ssize(*runs));
                effect += std::ssize(*runs);
            } else if (auto& claimed = *result++) { // otherwise it joins the next batch
                segments_.fill(*claimed);
                outcome = std::move(*claimed);
            }
        }
        return all;
    }

    const std::span<const Request> requests_;
    ClaimedSegments segments_;
    std::vector<CompletedRun> runs_;
    std::vector<const ListClaim*> claims_;
    std::vector<Candidate> candidates_;
    std::vector<ListedPop> pops_;
    std::vector<bool> backlogs_; ///< by pop
    bool auto_ack_ = false;      ///< of any pop
    bool pinned_ = true;         ///< all pops
    Effects effects_;
    std::vector<std::optional<ClaimResult>> results_;
};

Task<Result<Outcomes>> run_batch(Database& database, SegmentCache& cache, Kind kind,
                                 std::span<const Request> requests, SteadyTime deadline) {
    Batch batch(cache, requests);
    QUEEN_RETURN(batch.run(database, kind, deadline));
}

Kind kind_of(const ListClaim& claim) {
    // An auto-ack pop returns its messages even if the standby has not confirmed the commit.
    if (claim.terms.auto_ack || claim.backlog) {
        return Kind::separate;
    }
    if (claim.shared) {
        return Kind::shared;
    }
    // A pinned pop may be waiting for the very partition that an ack frees.
    return claim.pinned || claim.terms.messages <= kMaxSharingPop ? Kind::ordered : Kind::separate;
}

std::size_t weight_of(const Request& request) {
    const auto* claim = std::get_if<ListClaim>(&request);
    return claim != nullptr ? kCandidateWeight * claim->partitions.size()
                            : std::get<Runs>(request).size();
}

Batcher<Request, ConsumerBatches::Outcome>::Options
batching(Database& database, SegmentCache& cache, Kind kind, std::size_t max_batches) {
    return {.run = std::bind_front(run_batch, std::ref(database), std::ref(cache), kind),
            .weight = weight_of,
            .max_weight = ConsumerBatches::kMaxRuns,
            .max_batches = max_batches};
}

} // namespace

ConsumerBatches::ConsumerBatches(Database& database, SegmentCache& cache, Workers& workers,
                                 const Clock& clock, std::size_t max_batches)
    : batchers_{Batcher(workers, clock, batching(database, cache, Kind::ordered, max_batches)),
                Batcher(workers, clock, batching(database, cache, Kind::shared, max_batches)),
                Batcher(workers, clock, batching(database, cache, Kind::separate, max_batches))} {}

Task<Result<Effects>> ConsumerBatches::complete(Runs runs, Kind kind, SteadyTime deadline,
                                                Start start) {
    QUEEN_TRY(auto outcome,
              batchers_.at(static_cast<std::size_t>(kind)).submit(runs, deadline, start));
    co_return std::get<Effects>(std::move(outcome));
}

Task<Result<ClaimResult>> ConsumerBatches::claim(ListClaim claim, SteadyTime deadline) {
    QUEEN_ASSERT(!claim.partitions.empty(), "a claim needs a candidate");
    const Kind kind = kind_of(claim);
    QUEEN_TRY(auto outcome,
              batchers_.at(static_cast<std::size_t>(kind)).submit(std::move(claim), deadline));
    co_return std::get<ClaimResult>(std::move(outcome));
}

void ConsumerBatches::start_waiting() {
    for (Batcher& batcher : batchers_) {
        batcher.start_batches();
    }
}

Permits::Stats ConsumerBatches::permits(Kind kind) const {
    return batchers_.at(static_cast<std::size_t>(kind)).permits();
}

} // namespace queen::broker
