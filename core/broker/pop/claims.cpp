#include "broker/pop/claims.hpp"

#include "base/assert.hpp"
#include "broker/candidates/backlog.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;
using std::chrono::milliseconds;
using std::chrono::seconds;
using ClaimBatcher = Batcher<ListClaim, ClaimResult>;

/// Each candidate may need an advisory lock to create its cursor.
constexpr std::size_t kCandidatesPerStatement = 256;

/// A pop that was served has a row with candidate 0 or a row for each candidate that it reached.
struct ClaimRow {
    std::size_t pop, candidate; ///< from 1
    std::optional<std::string> queue, partition;
    Uuid partition_id;
    std::optional<std::string> verdict;
    std::optional<milliseconds> lease_left;
    std::optional<std::int64_t> last_offset, batch_start, batch_end;
    std::optional<bool> registered, conflates, conflict;
    std::optional<seconds> delay, window;
    std::optional<milliseconds> min_pop_wait;
    std::optional<std::int32_t> attempt;
    // One element for each segment; none if retention deleted them during the claim.
    std::vector<std::int64_t> bases, ends;
    std::vector<WallTime> times;
    std::vector<std::string> blobs;
};

struct BacklogRow {
    ClaimRow claim;
    Backlogs backlogs;
};

struct Candidate {
    Text queue, partition;
};

struct ListedPop {
    std::int32_t end; ///< the position of its last candidate
    ClaimTerms terms;
    bool skip_window;
};

#define QUEEN_SELECT_CLAIMS_FROM                                                                   \
    "select (claim).pop, (claim).candidate, (claim).queue, (claim).partition, "                    \
    "(claim).partition_id, (claim).verdict, (claim).lease_ms, (claim).last_offset, "               \
    "(claim).batch_start, (claim).batch_end, (claim).registered, (claim).conflates, "              \
    "(claim).conflict, (claim).delay_s, (claim).window_s, (claim).min_wait_ms, attempt, "          \
    "bases, ends, times, blobs from "
#define QUEEN_CLAIM                                                                                \
    QUEEN_SELECT_CLAIMS_FROM                                                                       \
    "queen.log_claim_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, true)"

using ListQuery = Query<std::vector<ClaimRow>(std::vector<Candidate>, std::vector<ListedPop>)>;
const ListQuery kList{"pop_list", QUEEN_CLAIM, {.lane = Lane::pop}};
const ListQuery kPinned{"pop_specific", QUEEN_CLAIM, {.lane = Lane::pop}};

const Query<std::vector<BacklogRow>(std::vector<Candidate>, std::vector<ListedPop>,
                                    std::vector<bool> wanted)>
    kListWithBacklogs{"pop_list_backlog",
                      "select r.*, b.* from (" QUEEN_CLAIM ") r, queen.log_backlogs_v1("
                      "case when $16[r.pop] then array[r.partition_id] end, $5[r.pop], "
                      "coalesce(r.batch_end, -1)) b",
                      {.lane = Lane::pop}};

/// A group's first pop creates its cursors in the whole queue, which may take long.
constexpr QueryOptions kRegisters{.lane = Lane::pop, .limit = StatementClass::seed};

const Query<std::vector<ClaimRow>(Text queue, ClaimTerms, Text extent, bool create)> kScanQueue{
    "pop_wildcard",
    QUEEN_SELECT_CLAIMS_FROM
    "queen.log_claim_queue_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, true, $14)",
    kRegisters};

const Query<std::vector<ClaimRow>(Text ns, Text task, ClaimTerms, Text extent)> kScanLabels{
    "pop_discover",
    QUEEN_SELECT_CLAIMS_FROM
    "queen.log_claim_labels_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, "
    "true)",
    kRegisters};

const Query<void(Tenant, Text queue, Text partition, Text ns, Text task, Text group, Text mode,
                 std::optional<bool> conflate)>
    kSubscribe{"subscribe", "select queen.log_subscribe_v1($1, $2, $3, $4, $5, $6, $7, $8)",
               kRegisters};

/// The rows are sorted here, because sorting them in the database would copy the blobs.
template <class Row, class Claim = std::identity>
std::vector<Row*> by_candidate(std::vector<Row>& rows, Claim claim_of = {}) {
    std::vector<Row*> order(rows.size());
    std::ranges::transform(rows, order.begin(), [](Row& row) { return &row; });
    std::ranges::sort(order, {}, [&](const Row* row) {
        const ClaimRow& claim = std::invoke(claim_of, *row);
        return std::pair(claim.candidate, claim.batch_start);
    });
    return order;
}

ClaimResult settings_of(const ClaimRow& row) {
    return {.registered = row.registered.value(),
            .delay = row.delay.value_or(seconds{0}),
            .window = row.window.value_or(seconds{0}),
            .min_pop_wait = row.min_pop_wait.value_or(milliseconds{0}),
            .conflates = row.conflates.value(),
            .conflation_conflict = row.conflict.value()};
}

/// Appends a row's messages to the batch of its partition. Individual delivery has a row for each
/// run of consecutive messages.
void add_run(std::vector<ClaimedPartition>& batches, ClaimRow& row, bool auto_ack) {
    using Mode = ClaimedPartition::Mode;
    if (batches.empty() || batches.back().partition_id != row.partition_id) {
        batches.push_back({.queue = row.queue.value(),
                           .partition = row.partition.value(),
                           .partition_id = row.partition_id,
                           .mode = row.verdict == "took"     ? Mode::cumulative
                                   : row.verdict == "shared" ? Mode::shared
                                                             : Mode::individual,
                           .lease_left = auto_ack ? std::nullopt : row.lease_left});
    }
    ClaimedPartition& batch = batches.back();
    const std::int64_t start = row.batch_start.value(), end = row.batch_end.value();
    batch.drained = end >= row.last_offset.value();
    for (std::size_t i = 0; i < row.blobs.size(); ++i) {
        const std::int64_t base = row.bases.at(i), first = std::max(base, start);
        batch.segments.push_back(
            {.base = Offset{base},
             .start = static_cast<std::uint32_t>(first - base),
             .take = static_cast<std::uint32_t>(std::min(row.ends.at(i), end) - first + 1),
             .created_at = row.times.at(i),
             .attempt = row.attempt.value(),
             .blob = std::move(row.blobs[i])});
    }
}

/// sql/functions/pop/claim.sql and sql/functions/deliveries/claim.sql explain the verdicts.
void add_row(std::optional<ClaimResult>& result, ClaimRow& row, bool auto_ack,
             std::optional<plugin::Backlog> backlog = {}) {
    if (!result) {
        result = settings_of(row);
    }
    const bool shared = row.verdict == "shared" || row.verdict == "hidden";
    result->unordered = result->unordered || shared;
    if (row.candidate == 0) {
        return;
    }
    if (row.verdict == "exhausted") {
        add_run(result->exhausted, row, false);
        return;
    }
    CandidateState state{.partition = row.partition.value(),
                         .partition_id = row.partition_id,
                         .shared = shared,
                         .left = row.lease_left.value(),
                         .backlog = backlog};
    if (row.verdict == "leased") {
        state.kind = CandidateState::Kind::leased;
    } else if (row.attempt) {
        state.kind = CandidateState::Kind::took;
        if (!result->states.empty() && result->states.back().partition_id == row.partition_id) {
            result->states.pop_back();
        }
        add_run(result->partitions, row, auto_ack);
    }
    result->states.push_back(std::move(state));
}

Task<Result<ClaimBatcher::Outcomes>> run_batch(Database& database, const ListQuery& query,
                                               std::span<const ListClaim> claims,
                                               SteadyTime deadline) {
    std::vector<Candidate> candidates;
    std::vector<ListedPop> pops;
    std::vector<bool> backlogs;
    bool auto_ack = false;
    for (const ListClaim& claim : claims) {
        for (const std::string& partition : claim.partitions) {
            candidates.push_back({claim.queue, partition});
        }
        pops.push_back(
            {static_cast<std::int32_t>(candidates.size()), claim.terms, claim.skip_window});
        backlogs.push_back(claim.backlog);
        auto_ack = auto_ack || claim.terms.auto_ack;
    }
    ClaimBatcher::Outcomes results(claims.size());
    if (std::ranges::any_of(claims, &ListClaim::backlog)) {
        QUEEN_TRY(auto rows, database.run(kListWithBacklogs(candidates, pops, backlogs)
                                              .until(deadline)
                                              .accepting_unreplicated(auto_ack)));
        for (BacklogRow* row : by_candidate(rows, &BacklogRow::claim)) {
            const std::size_t pop = row->claim.pop - 1;
            auto& result = results.at(pop);
            add_row(result, row->claim, claims[pop].terms.auto_ack,
                    row->backlogs.at(0, ClockPair()));
        }
    } else {
        QUEEN_TRY(
            auto rows,
            database.run(query(candidates, pops).until(deadline).accepting_unreplicated(auto_ack)));
        for (ClaimRow* row : by_candidate(rows)) {
            auto& result = results.at(row->pop - 1);
            add_row(result, *row, claims[row->pop - 1].terms.auto_ack);
        }
    }
    co_return results;
}

ClaimBatcher::Options batching(Database& database, const ListQuery& query,
                               std::size_t max_batches) {
    return {.run = std::bind_front(run_batch, std::ref(database), std::cref(query)),
            .weight = [](const ListClaim& claim) { return claim.partitions.size(); },
            .max_weight = kCandidatesPerStatement,
            .max_batches = max_batches};
}

} // namespace

Claims::Claims(Database& database, Workers& workers, const Clock& clock, std::size_t max_batches)
    : database_(database), listed_(workers, clock, batching(database, kList, max_batches)),
      pinned_(workers, clock, batching(database, kPinned, max_batches)) {}

Task<Result<ClaimResult>> Claims::among(ListClaim claim, SteadyTime deadline) {
    QUEEN_ASSERT(!claim.partitions.empty(), "a claim needs a candidate");
    return listed_.submit(std::move(claim), deadline);
}

Task<Result<ClaimResult>> Claims::pinned(ListClaim claim, SteadyTime deadline) {
    return pinned_.submit(std::move(claim), deadline);
}

Task<Result<ClaimResult>> Claims::scan(const PopRequest& request, ClaimTerms terms, Scan extent,
                                       SteadyTime deadline) {
    const Text word = extent == Scan::full ? "full" : extent == Scan::recent ? "recent" : "queues";
    const auto statement = [&] {
        if (request.shape == PopRequest::Shape::discovery) {
            return kScanLabels(request.ns, request.task, terms, word);
        }
        return kScanQueue(request.queue, terms, word, request.creates_queue);
    };
    std::optional<ClaimResult> result;
    while (!result) { // without a row, the pop was not served
        QUEEN_TRY(auto rows, database_.run(statement().until(deadline).accepting_unreplicated(
                                 terms.auto_ack)));
        for (ClaimRow* row : by_candidate(rows)) {
            if (extent != Scan::queues || row->candidate == 0) {
                add_row(result, *row, terms.auto_ack);
                continue;
            }
            if (!result) {
                result = settings_of(*row);
            }
            result->pending_queues.push_back(row->queue.value());
        }
    }
    co_return std::move(*result);
}

Task<Result<void>> Claims::subscribe(const PopRequest& request, std::string_view mode,
                                     SteadyTime deadline) {
    return database_.run(kSubscribe(request.tenant, request.queue, request.partition, request.ns,
                                    request.task, request.group, mode, request.conflation)
                             .until(deadline));
}

} // namespace queen::broker
