#include "broker/claims/claims.hpp"

#include "broker/claims/claim_rows.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

/// A group's first pop creates its cursors in the whole queue, which may take long.
constexpr QueryOptions kRegisters{.lane = Lane::pop, .limit = StatementClass::seed};

/// The columns of a ConsumedRow that only a flat claim fills.
#define QUEEN_NOTHING_TAKEN                                                                        \
    ", null::queen.taken[], null::queen.claimed_segment[], null::queen.taken_key "

const Query<std::vector<ConsumedRow>(Text queue, ClaimTerms, Text extent, bool create)> kScanQueue{
    "pop_wildcard",
    "select *" QUEEN_NOTHING_TAKEN
    "from queen.log_with_segments_v3(queen.log_claim_queue_v5($1, $2, $3, $4, true))",
    kRegisters};
const Query<std::vector<ConsumedRow>(Text ns, Text task, ClaimTerms, Text extent)> kScanLabels{
    "pop_discover",
    "select *" QUEEN_NOTHING_TAKEN
    "from queen.log_with_segments_v3(queen.log_claim_labels_v5($1, $2, $3, $4))",
    kRegisters};

const Query<void(Tenant, Text queue, Text partition, Text ns, Text task, Text group, Text mode,
                 std::optional<bool> conflate)>
    kSubscribe{"subscribe", "select queen.log_subscribe_v1($1, $2, $3, $4, $5, $6, $7, $8)",
               kRegisters};

} // namespace

Task<Result<ClaimResult>> claim_by_scan(Database& database, const PopRequest& request,
                                        ClaimTerms terms, Scan extent, SteadyTime deadline) {
    const Text word = extent == Scan::full ? "full" : extent == Scan::recent ? "recent" : "queues";
    const auto statement = [&] {
        if (request.shape == PopRequest::Shape::discovery) {
            return kScanLabels(request.ns, request.task, terms, word);
        }
        return kScanQueue(request.queue, terms, word, request.creates_queue);
    };
    std::optional<ClaimResult> result;
    while (!result) { // without a row, the pop was not served
        QUEEN_TRY(auto rows,
                  database.run(statement().until(deadline).accepting_unreplicated(terms.auto_ack)));
        ClaimedSegments segments(nullptr);
        result = std::move(read_claims(rows, {&terms, 1}, segments).front());
    }
    co_return std::move(*result);
}

Task<Result<void>> subscribe(Database& database, const PopRequest& request, std::string_view mode,
                             SteadyTime deadline) {
    return database.run(kSubscribe(request.tenant, request.queue, request.partition, request.ns,
                                   request.task, request.group, mode, request.conflation)
                            .until(deadline));
}

} // namespace queen::broker
