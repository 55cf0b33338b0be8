#include "broker/workers/reports.hpp"

#include "base/await.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/pop/consumers.hpp"
#include "store/batcher.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <atomic>
#include <functional>
#include <variant>

namespace queen::broker {
namespace {

using namespace store;

constexpr std::int32_t kMaxWorkers = 5'000; ///< of one tenant
constexpr std::size_t kReportsPerBatch = 500;
/// Batches start at most once in kReportGap, averaged over kReportBurst. Both are guesses.
constexpr std::chrono::milliseconds kReportGap{200}, kReportBurst{4'000};

struct ReportArgument {
    Tenant tenant;
    Text id, tag;
    bool stopped;
    std::span<const std::string> queues;
    Jsonb report;
    bool any_queue;
    QUEEN_SQL_ROW(worker_report, tenant, id, tag, stopped, queues, report, any_queue)
};
const Query<void(std::span<const ReportArgument>, std::int32_t most)> kReportWorkers{
    "report_worker", "select queen.store_worker_reports_v1($1, $2)", {.repeat = Repeat::once}};
const Query<std::optional<std::string>(Tenant, std::optional<std::string> queue, std::int32_t limit,
                                       std::int32_t offset)>
    kListWorkers{"list_workers", "select queen.list_workers_v1($1, $2, $3, $4)", kRead};

} // namespace

class WorkerReports::Batches {
public:
    Batches(Database& database, Workers& workers, Ticker& ticker, const Clock& clock,
            std::stop_token stopping)
        : database_(database), workers_(workers), ticker_(ticker), clock_(clock),
          stopping_(std::move(stopping)),
          batcher_(workers, clock,
                   {.run = std::bind_front(&Batches::run, this),
                    .max_weight = kReportsPerBatch,
                    .background = true,
                    .owner = [](const ReportArgument& report) { return report.tenant.text; }}) {}

    auto submit(const ReportArgument& report) {
        return batcher_.submit(report, clock_.now() + kWorkerReportInterval);
    }

private:
    using Reports = Batcher<ReportArgument, std::monostate>;

    Task<Result<Reports::Outcomes>> run(std::span<const ReportArgument> reports,
                                        SteadyTime deadline) {
        const SteadyTime now = clock_.now();
        const SteadyTime paid_until = std::clamp(paid_until_.load(), now, now + kReportBurst);
        paid_until_ = paid_until + kReportGap;
        QUEEN_CHECK(database_.run(kReportWorkers(reports, kMaxWorkers).until(deadline)));
        if (paid_until + kReportGap > now + kReportBurst && reports.size() < kReportsPerBatch) {
            // Other reports collect while this batch keeps its permit.
            co_await sleep_until(ticker_, workers_, now + kReportGap * int{Permits::kMinLimit},
                                 stopping_);
        }
        co_return Reports::Outcomes(reports.size(), std::monostate());
    }

    Database& database_;
    Workers& workers_;
    Ticker& ticker_;
    const Clock& clock_;
    const std::stop_token stopping_;
    std::atomic<SteadyTime> paid_until_{SteadyTime::min()}; ///< a token bucket
    Reports batcher_;
};

WorkerReports::WorkerReports(Database& database, Workers& workers, Ticker& ticker,
                             const Clock& clock, std::stop_token stopping)
    : batches_(std::make_unique<Batches>(database, workers, ticker, clock, std::move(stopping))) {}

WorkerReports::~WorkerReports() = default;

Task<Result<void>> WorkerReports::add(std::string_view tenant, const WorkerReport& report,
                                      bool any_queue) {
    const std::string tag = consumer_tag(report.id);
    const ReportArgument argument{tenant,        report.id,   tag,      report.stopped,
                                  report.queues, report.json, any_queue};
    QUEEN_CHECK(batches_->submit(argument));
    co_return Result<void>();
}

Task<Result<void>> report_worker(Engine& engine, std::string_view tenant,
                                 const WorkerReport& report, bool any_queue) {
    if (report.stopped) {
        for (const std::string& queue : report.queues) {
            engine.announcer.consumer_stopped(tenant, queue, report.id);
        }
    }
    return engine.worker_reports.add(tenant, report, any_queue);
}

Task<Report> list_workers(Engine& engine, std::string_view tenant,
                          const std::optional<std::string>& queue, std::int32_t limit,
                          std::int32_t offset) {
    return engine.database.run(kListWorkers(tenant, queue, limit, offset));
}

} // namespace queen::broker
