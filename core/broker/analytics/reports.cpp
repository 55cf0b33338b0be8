#include "broker/analytics/reports.hpp"

#include "store/database.hpp"

#include <array>

namespace queen::broker {
namespace {

using namespace store;

#define QUEEN_SCOPE "queen.report_scope_v1($1, $2, $3, $4, $5, $6, $7)"

/// In the order of ReportKind.
const std::array<Query<std::optional<std::string>(Tenant, ReportQuery)>, 14> kReports{{
    {"report_status", "select queen.report_status_v1(" QUEEN_SCOPE ")", kRead},
    {"report_queues", "select queen.report_queues_v1(" QUEEN_SCOPE ", $8, $9)", kRead},
    {"report_queue", "select queen.report_queue_v1($1, $2, $10, $8)", kRead},
    {"report_pushes",
     "select queen.report_pushes_v1("
     "queen.report_scope_v1($1, $2, $3, $4, $5, $6, $7, '24 hours'), $11)",
     kRead},
    {"report_queue_lag", "select queen.report_queue_lag_v1(" QUEEN_SCOPE ")", kRead},
    {"report_queue_ops", "select queen.report_queue_ops_v1(" QUEEN_SCOPE ")", kRead},
    {"report_parked", "select queen.report_parked_v1(" QUEEN_SCOPE ")", kRead},
    {"report_workload", "select queen.report_workload_v1(" QUEEN_SCOPE ")", kRead},
    {"report_workers", "select queen.report_workers_v1(" QUEEN_SCOPE ")", kRead},
    {"report_system", "select queen.report_system_v1(" QUEEN_SCOPE ")", kRead},
    {"report_retention", "select queen.report_retention_v1(" QUEEN_SCOPE ")", kRead},
    {"report_dlq_signatures", "select queen.report_dlq_signatures_v1($1, $2, $8)", kRead},
    {"report_liveness", "select queen.report_liveness_v1(" QUEEN_SCOPE ", $8)", kRead},
    {"report_postgres", "select queen.report_postgres_v1()", kRead},
}};

const Query<bool(std::chrono::milliseconds max_age, std::int64_t max_rows)> kPrune{
    "analytics_prune", "select queen.analytics_prune_v1($1, $2)"};

} // namespace

Task<Report> analytics_report(Engine& engine, std::string_view tenant, ReportKind kind,
                              const ReportQuery& query) {
    return engine.database.run(kReports.at(static_cast<std::size_t>(kind))(tenant, query));
}

Task<Result<bool>> prune_analytics(Database& database, std::chrono::milliseconds max_age,
                                   std::int64_t max_rows) {
    return database.run(kPrune(max_age, max_rows));
}

} // namespace queen::broker
