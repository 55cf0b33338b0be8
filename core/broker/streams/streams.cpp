#include "broker/streams/streams.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
/// No row for an unknown query, and NULL for a result that is too large.
using Documents = std::vector<std::optional<std::string>>;

const Query<StreamRegistration(Tenant, StreamQuery)> kStreamRegister{
    "stream_register",
    "select * from queen.stream_register_v1($1, $2, $3, $4, $5, $6)" QUEEN_REPLICATED,
    {.limit = StatementClass::maintenance}};
const Query<Documents(Tenant, StateFilter)> kState{
    "stream_state",
    "select * from queen.stream_state_v1($1, $2, $3, $4, $5, $6, $7, $8)",
    {.lane = Lane::pop, .repeat = Repeat::once}};
const Query<Documents(Tenant, StatePartitions)> kPartitions{
    "stream_partitions", "select * from queen.stream_partitions_v1($1, $2, $3, $4, $5)", kRead};
const Query<Documents(Tenant, StreamClaim)> kStreamClaim{
    "stream_claim", "select * from queen.stream_claim_v1($1, $2, $3, $4, $5)", {.lane = Lane::pop}};

Task<Result<std::string>> read_document(Database& database, Bound<Documents> statement) {
    QUEEN_TRY(auto rows, database.run(std::move(statement)));
    if (rows.empty()) {
        co_return fail(Errc::not_found, "query not found");
    }
    if (!rows.front()) {
        co_return fail(Errc::too_large,
                       "the state exceeds limits.answer; select less with keys or key_prefix");
    }
    co_return std::move(*rows.front());
}

} // namespace

Task<Result<StreamRegistration>> register_query(Engine& engine, std::string_view tenant,
                                                const StreamQuery& query) {
    return engine.database.run(kStreamRegister(tenant, query));
}

Task<Result<std::string>> read_state(Engine& engine, std::string_view tenant,
                                     const StateFilter& filter) {
    return read_document(engine.database, kState(tenant, filter));
}

Task<Result<std::string>> list_state_partitions(Engine& engine, std::string_view tenant,
                                                const StatePartitions& page) {
    return read_document(engine.database, kPartitions(tenant, page));
}

Task<Result<std::string>> claim_idle_partitions(Engine& engine, std::string_view tenant,
                                                const StreamClaim& claim) {
    return read_document(engine.database, kStreamClaim(tenant, claim));
}

} // namespace queen::broker
