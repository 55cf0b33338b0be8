#include "store/analytics/pg_analytics_store.hpp"

#include <map>

namespace queen::store {
namespace {

const Statement kRecord{"analytics_record", "select queen.analytics_record_v1($1)"};
const Statement kPrune{"analytics_prune", "select queen.analytics_prune_v1($1, $2)"};

// Every report receives the tenant and all members of ReportQuery, in that order.
#define QUEEN_SCOPE "queen.report_scope_v1($1, $2, $3, $4, $5, $6, $7)"

const Statement& statement_of(Report report) {
    static const std::map<Report, Statement> kReports{
        {Report::status, {"report_status", "select queen.report_status_v1(" QUEEN_SCOPE ")"}},
        {Report::queues,
         {"report_queues", "select queen.report_queues_v1(" QUEEN_SCOPE ", $8, $9)"}},
        {Report::queue, {"report_queue", "select queen.report_queue_v1($1, $2, $10, $8)"}},
        {Report::pushes,
         {"report_pushes", "select queen.report_pushes_v1("
                           "queen.report_scope_v1($1, $2, $3, $4, $5, $6, $7, '24 hours'), $11)"}},
        {Report::queue_lag,
         {"report_queue_lag", "select queen.report_queue_lag_v1(" QUEEN_SCOPE ")"}},
        {Report::queue_ops,
         {"report_queue_ops", "select queen.report_queue_ops_v1(" QUEEN_SCOPE ")"}},
        {Report::parked, {"report_parked", "select queen.report_parked_v1(" QUEEN_SCOPE ")"}},
        {Report::workload, {"report_workload", "select queen.report_workload_v1(" QUEEN_SCOPE ")"}},
        {Report::workers, {"report_workers", "select queen.report_workers_v1(" QUEEN_SCOPE ")"}},
        {Report::system, {"report_system", "select queen.report_system_v1(" QUEEN_SCOPE ")"}},
        {Report::retention,
         {"report_retention", "select queen.report_retention_v1(" QUEEN_SCOPE ")"}},
        {Report::dlq_signatures,
         {"report_dlq_signatures", "select queen.report_dlq_signatures_v1($1, $2, $8)"}},
        {Report::liveness,
         {"report_liveness", "select queen.report_liveness_v1(" QUEEN_SCOPE ", $8)"}},
        {Report::postgres, {"report_postgres", "select queen.report_postgres_v1()"}}};
    return kReports.at(report);
}

class PgAnalyticsStore final : public AnalyticsStore {
public:
    explicit PgAnalyticsStore(StatementRunner runner) : runner_(std::move(runner)) {}

    void record(std::string sample, Done<void> done) override {
        auto bind = [sample = std::move(sample)](Parameters& to) {
            to.jsonb(sample).adds(Growth::data);
        };
        const auto ignore = [](const Rows&) { return Result<void>{}; };
        runner_.run(kRecord, std::move(bind), ignore, std::move(done), Repeat::once);
    }

    void report(std::string_view tenant, Report report, ReportQuery query,
                Done<std::optional<std::string>> done) override {
        auto bind = [query = std::move(query)](Parameters& to) {
            to.text_or_null(query.queue).text_or_null(query.name_space).text_or_null(query.task);
            to.text_or_null(query.broker);
            to.timestamptz_or_null(query.from).timestamptz_or_null(query.to);
            to.int4(query.limit).int4(query.offset).text_or_null(query.after).text(query.interval);
        };
        runner_.run_as(tenant, statement_of(report), std::move(bind), decode_if_any,
                       std::move(done), Repeat::once);
    }

    void prune(std::chrono::milliseconds max_age, std::int64_t max_rows, Done<bool> done) override {
        const auto bind = [=](Parameters& to) { to.int8(max_age.count()).int8(max_rows); };
        runner_.run(kPrune, bind, decode_bool, std::move(done));
    }

private:
    const StatementRunner runner_;
};

} // namespace

std::unique_ptr<AnalyticsStore> make_analytics_store(StatementRunner runner) {
    return std::make_unique<PgAnalyticsStore>(std::move(runner));
}

} // namespace queen::store
