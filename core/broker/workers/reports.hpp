// What workers report about themselves. See sql/functions/workers/workers.sql.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

namespace queen::broker {

/// Three reports fit in the time after which a silent worker counts as lost.
inline constexpr std::chrono::milliseconds kWorkerReportInterval{8'000};

struct WorkerReport {
    std::string id; ///< the consumerId of its pops
    bool stopped = false;
    std::vector<std::string> queues;
    std::string json; ///< as it is listed
};

/// Stores reports. When many workers report, a few statements a second store them all.
/// @thread any
class WorkerReports {
public:
    WorkerReports(store::Database& database, Workers& workers, Ticker& ticker, const Clock& clock,
                  std::stop_token stopping);
    ~WorkerReports();

    /// @param any_queue the caller may also replace a report that names other queues
    Task<Result<void>> add(std::string_view tenant, const WorkerReport& report, bool any_queue);

private:
    class Batches;
    const std::unique_ptr<Batches> batches_;
};

/// Stores a report. If the worker has stopped, the candidate sources learn that first.
Task<Result<void>> report_worker(Engine& engine, std::string_view tenant,
                                 const WorkerReport& report, bool any_queue);

Task<Report> list_workers(Engine& engine, std::string_view tenant,
                          const std::optional<std::string>& queue, std::int32_t limit,
                          std::int32_t offset);

} // namespace queen::broker
