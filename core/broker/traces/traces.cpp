#include "broker/traces/traces.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using Json = std::optional<std::string>;

const Query<Json(Tenant, Trace)> kTraceAdd{
    "trace_add",
    "select queen.trace_add_v1($1, $2, $3, $4, $5, $6, $7, $8)",
    {.growth = Growth::data}};
const Query<Json(Tenant, Uuid partition, Text transaction_id, TracePage)> kOfMessage{
    "traces_of_message", "select queen.traces_of_message_v1($1, $2, $3, $4, $5)", kRead};
const Query<Json(Tenant, Text name, TracePage)> kByName{
    "traces_by_name", "select queen.traces_by_name_v1($1, $2, $3, $4)", kRead};
const Query<Json(Tenant, TracePage)> kTraceNames{"trace_names",
                                                 "select queen.trace_names_v1($1, $2, $3)", kRead};
const Query<bool(std::chrono::milliseconds max_age, std::int64_t max_rows)> kTracesPrune{
    "traces_prune", "select queen.traces_prune_v1($1, $2)"};

} // namespace

Task<Report> add_trace(Engine& engine, std::string_view tenant, const Trace& trace) {
    return engine.database.run(kTraceAdd(tenant, trace));
}

Task<Report> traces_of_message(Engine& engine, std::string_view tenant, Uuid partition_id,
                               std::string_view transaction_id, TracePage page) {
    return engine.database.run(kOfMessage(tenant, partition_id, transaction_id, page));
}

Task<Report> traces_by_name(Engine& engine, std::string_view tenant, std::string_view name,
                            TracePage page) {
    return engine.database.run(kByName(tenant, name, page));
}

Task<Report> trace_names(Engine& engine, std::string_view tenant, TracePage page) {
    return engine.database.run(kTraceNames(tenant, page));
}

Task<Result<bool>> prune_traces(Database& database, std::chrono::milliseconds max_age,
                                std::int64_t max_rows) {
    return database.run(kTracesPrune(max_age, max_rows));
}

} // namespace queen::broker
