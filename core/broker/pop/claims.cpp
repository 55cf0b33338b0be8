#include "broker/pop/claims.hpp"

#include "broker/pop/claim_rows.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

#define QUEEN_SELECT_CLAIMS_FROM                                                                   \
    "select (claim).pop, (claim).candidate, (claim).queue, (claim).partition, "                    \
    "(claim).partition_id, (claim).verdict, (claim).lease_ms, (claim).last_offset, "               \
    "(claim).batch_start, (claim).batch_end, (claim).registered, (claim).conflates, "              \
    "(claim).conflict, (claim).delay_s, (claim).window_s, (claim).min_wait_ms, attempt, "          \
    "bases, ends, times, blobs from "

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

Task<Result<void>> subscribe(Database& database, const PopRequest& request, std::string_view mode,
                             SteadyTime deadline) {
    return database.run(kSubscribe(request.tenant, request.queue, request.partition, request.ns,
                                   request.task, request.group, mode, request.conflation)
                            .until(deadline));
}

} // namespace queen::broker
