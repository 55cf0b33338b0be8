#include "broker/analytics/reports.hpp"

#include "broker/messages/errors.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using Json = std::optional<std::string>;
using Name = std::optional<std::string>;
using Count = std::int32_t;

/// The arguments of report_scope_v1 that follow the tenant.
struct Scope {
    Name queue, name_space, task, broker;
    std::optional<WallTime> from, to;
};
using ScopedReport = Query<Json(Tenant, Scope)>;

#define QUEEN_SCOPE "queen.report_scope_v1($1, $2, $3, $4, $5, $6, $7)"

const ScopedReport kStatus{"report_status", "select queen.report_status_v1(" QUEEN_SCOPE ")",
                           kRead};
const Query<Json(Tenant, Scope, Count limit, Count offset)> kReportQueues{
    "report_queues", "select queen.report_queues_v1(" QUEEN_SCOPE ", $8, $9)", kRead};
const Query<Json(Tenant, Name queue, Name after, Count limit)> kReportQueue{
    "report_queue", "select queen.report_queue_v1($1, $2, $3, $4)", kRead};
const Query<Json(Tenant, Scope, Text interval)> kPushes{
    "report_pushes",
    "select queen.report_pushes_v1("
    "queen.report_scope_v1($1, $2, $3, $4, $5, $6, $7, '24 hours'), $8)",
    kRead};
const ScopedReport kQueueLag{"report_queue_lag",
                             "select queen.report_queue_lag_v1(" QUEEN_SCOPE ")", kRead};
const Query<Json(Tenant, Scope, Name group)> kQueueOps{
    "report_queue_ops", "select queen.report_queue_ops_v1(" QUEEN_SCOPE ", $8)", kRead};
const ScopedReport kParked{"report_parked", "select queen.report_parked_v1(" QUEEN_SCOPE ")",
                           kRead};
const ScopedReport kWorkload{"report_workload", "select queen.report_workload_v1(" QUEEN_SCOPE ")",
                             kRead};
const ScopedReport kWorkers{"report_workers", "select queen.report_workers_v1(" QUEEN_SCOPE ")",
                            kRead};
const ScopedReport kSystem{"report_system", "select queen.report_system_v1(" QUEEN_SCOPE ")",
                           kRead};
const ScopedReport kRetention{"report_retention",
                              "select queen.report_retention_v1(" QUEEN_SCOPE ")", kRead};
const Query<Json(Tenant, Name queue, Count limit)> kDlqSignatures{
    "report_dlq_signatures", "select queen.report_dlq_signatures_v1($1, $2, $3)", kRead};
const Query<Json(Tenant, Scope, Count limit)> kLiveness{
    "report_liveness", "select queen.report_liveness_v1(" QUEEN_SCOPE ", $8)", kRead};
const Query<Json()> kPostgres{"report_postgres", "select queen.report_postgres_v1()", kRead};

const Query<bool(std::chrono::milliseconds max_age, std::int64_t max_rows)> kAnalyticsPrune{
    "analytics_prune", "select queen.analytics_prune_v1($1, $2)"};

Bound<Json> statement_for(ReportKind kind, Tenant tenant, const ReportQuery& query) {
    const Scope scope{query.queue,  query.name_space, query.task,
                      query.broker, query.from,       query.to};
    switch (kind) {
    case ReportKind::status:
        return kStatus(tenant, scope);
    case ReportKind::queues:
        return kReportQueues(tenant, scope, query.limit, query.offset);
    case ReportKind::queue:
        return kReportQueue(tenant, query.queue, query.after, query.limit);
    case ReportKind::pushes:
        return kPushes(tenant, scope, query.interval);
    case ReportKind::queue_lag:
        return kQueueLag(tenant, scope);
    case ReportKind::queue_ops:
        return kQueueOps(tenant, scope, query.group);
    case ReportKind::parked:
        return kParked(tenant, scope);
    case ReportKind::workload:
        return kWorkload(tenant, scope);
    case ReportKind::workers:
        return kWorkers(tenant, scope);
    case ReportKind::system:
        return kSystem(tenant, scope);
    case ReportKind::retention:
        return kRetention(tenant, scope);
    case ReportKind::dlq_signatures:
        return kDlqSignatures(tenant, query.queue, query.limit);
    case ReportKind::liveness:
        return kLiveness(tenant, scope, query.limit);
    case ReportKind::postgres:
        break;
    }
    return kPostgres();
}

} // namespace

Task<Report> analytics_report(Engine& engine, std::string_view tenant, ReportKind kind,
                              const ReportQuery& query) {
    return decrypting_errors(engine, engine.database.run(statement_for(kind, tenant, query)));
}

Task<Result<bool>> prune_analytics(Database& database, std::chrono::milliseconds max_age,
                                   std::int64_t max_rows) {
    return database.run(kAnalyticsPrune(max_age, max_rows));
}

} // namespace queen::broker
