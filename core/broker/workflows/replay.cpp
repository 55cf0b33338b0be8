#include "broker/workflows/replay.hpp"

#include "broker/jobs/stored_value.hpp"
#include "model/encrypted_error.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;

struct OnlyChildRow {
    std::int64_t bytes; ///< of all results
    std::string step;
    std::optional<std::string> queue;
    std::string job_id, outcome;
    std::optional<std::string> error, result;
    bool encrypted;
};
const Query<std::vector<OnlyChildRow>(Tenant, Text queue, Text id, std::optional<Uuid> uid,
                                      std::int64_t max_bytes)>
    kOnlyChildren{"only_children",
                  R"sql(
select bytes, step, queue, job_id, outcome, error, case when bytes <= $5 then result end, encrypted
from (select *, coalesce(sum(octet_length(result)) over (), 0) as bytes
      from queen.only_children_v1($1, $2, $3, $4)) c)sql",
                  {.lane = Lane::pop, .repeat = Repeat::once}};

} // namespace

Task<Result<Sized<ReplayListing>>> read_replay(Engine& engine, JobName job, std::optional<Uuid> uid,
                                               std::int64_t max_bytes) {
    QUEEN_TRY(auto steps, read_steps(engine, job, uid, true, max_bytes));
    if (!steps.value) {
        co_return Sized<ReplayListing>{steps.bytes};
    }
    ReplayListing replay{std::move(*steps.value)};
    if (!std::ranges::contains(replay.steps.fan_outs, 1, &FanOut::created)) {
        co_return Sized<ReplayListing>{steps.bytes, std::move(replay)};
    }
    QUEEN_TRY(auto rows, engine.database.run(kOnlyChildren(job.tenant, job.queue, job.id, uid,
                                                           max_bytes - steps.bytes)
                                                 .owned_by(job.tenant)));
    const std::int64_t bytes = steps.bytes + (rows.empty() ? 0 : rows.front().bytes);
    if (bytes > max_bytes) {
        co_return Sized<ReplayListing>{bytes};
    }
    for (OnlyChildRow& row : rows) {
        if (row.error) {
            row.error = readable_error(*row.error, engine.encryption.cipher());
        }
        if (!row.result || decrypt_value(engine, {}, *row.result, row.encrypted)) {
            replay.only_children[row.step] = {0,
                                              row.queue,
                                              row.job_id,
                                              row.outcome,
                                              row.outcome,
                                              row.error,
                                              std::move(row.result),
                                              false};
        }
    }
    co_return Sized<ReplayListing>{bytes, std::move(replay)};
}

} // namespace queen::broker
