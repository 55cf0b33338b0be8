#include "broker/workers/reports.hpp"

#include "broker/pop/consumers.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

constexpr std::int32_t kMaxWorkers = 5'000; ///< of one tenant

const Query<void(Tenant, Text id, Text tag, bool stopped, std::vector<std::string> queues, Jsonb,
                 bool any_queue, std::int32_t most)>
    kReportWorker{"report_worker",
                  "select queen.report_worker_v1($1, $2, $3, $4, $5, $6, $7, $8)",
                  {.repeat = Repeat::once}};
const Query<std::optional<std::string>(Tenant, std::optional<std::string> queue, std::int32_t limit,
                                       std::int32_t offset)>
    kListWorkers{"list_workers", "select queen.list_workers_v1($1, $2, $3, $4)", kRead};

} // namespace

Task<Result<void>> report_worker(Engine& engine, std::string_view tenant,
                                 const WorkerReport& report, bool any_queue) {
    const std::string tag = consumer_tag(report.id);
    QUEEN_RETURN(
        engine.database.run(kReportWorker(tenant, report.id, tag, report.stopped, report.queues,
                                          report.json, any_queue, kMaxWorkers)));
}

Task<Report> list_workers(Engine& engine, std::string_view tenant,
                          const std::optional<std::string>& queue, std::int32_t limit,
                          std::int32_t offset) {
    return engine.database.run(kListWorkers(tenant, queue, limit, offset));
}

} // namespace queen::broker
