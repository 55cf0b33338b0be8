#include "broker/jobs/all_jobs.hpp"

#include "base/json/json.hpp"
#include "broker/jobs/payload_reader.hpp"
#include "broker/push/encryption.hpp"
#include "model/argument_filter.hpp"
#include "model/encrypted_error.hpp"
#include "model/job_fields.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

/// See queen.list_all_jobs_v1.
struct ListedJobRow {
    std::optional<std::string> next, job, task;
    PayloadRow payload;
};

const store::Query<std::vector<ListedJobRow>(store::Tenant, store::Text queue, JobSelection,
                                             std::optional<std::string> after, std::int32_t limit,
                                             bool finished)>
    kListAllJobs{"list_all_jobs", "select * from queen.list_all_jobs_v1($1, $2, $3, $4, $5, $6)",
                 store::kRead};
const store::Query<std::optional<std::string>(store::Tenant, store::Text queue)> kCountAllJobs{
    "count_all_jobs", "select queen.count_all_jobs_v1($1, $2)", store::kRead};

/// A producer need not name the task outside the payload.
std::string task_of(const Content& content) {
    std::string named = JobFields::of_members(content.options).task;
    return named.empty()
               ? ArgumentFilter().match(content.payload).value_or(ArgumentFilter::Match()).task
               : named;
}

bool has_tracked_filter(const JobPage& page) {
    const JobSelection& wanted = page.selection;
    return wanted.partition || wanted.error_type || wanted.error || wanted.error_place ||
           wanted.id_prefix || wanted.from_at || wanted.to_at || page.parent_id || page.waits_for ||
           page.min_duration_ms;
}

std::string write_listed_jobs(const std::vector<ListedJobRow>& rows, const JobPage& page,
                              const Cipher* cipher) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("jobs").begin_array();
    PayloadReader payloads(cipher);
    std::optional<std::string> next;
    std::int32_t listed = 0;
    for (const ListedJobRow& row : rows) {
        next = row.next;
        if (!row.job) {
            break;
        }
        const auto content = payloads.read(row.payload);
        const std::string task = row.task.value_or(content ? task_of(*content) : "");
        if (page.selection.task.value_or(task) == task) {
            out.raw(
                with_message(with_readable_errors(*row.job, cipher),
                             {task, content ? content->payload : "", payloads.transaction_id()}));
            ++listed;
        }
        if (listed == page.limit || payloads.is_full()) {
            break;
        }
    }
    out.end_array().key("next").raw(next ? json::quoted(*next) : "null").end_object();
    return body;
}

} // namespace

std::string with_message(std::string job, const ListedMessage& message) {
    job.back() = ',';
    // Inside a string, these quotes would be escaped.
    if (!message.transaction_id.empty() && !job.contains(R"("transactionId":)")) {
        job.append(R"("transactionId":)").append(json::quoted(message.transaction_id)).append(",");
    }
    job.append(R"("taskName":)").append(message.task.empty() ? "null" : json::quoted(message.task));
    if (!message.payload.empty()) {
        job.append(R"(,"data":)").append(message.payload);
    }
    return job + '}';
}

Task<Report> count_all_jobs(Engine& engine, const JobPage& page) {
    if (has_tracked_filter(page) || page.selection.state || page.selection.task) {
        co_return fail(Errc::invalid_argument, "the count of all jobs takes no filter");
    }
    co_return co_await engine.database.run(
        kCountAllJobs(page.tenant, page.queue).owned_by(page.tenant));
}

Task<Report> list_all_jobs(Engine& engine, const JobPage& page, bool finished) {
    if (has_tracked_filter(page)) {
        co_return fail(Errc::invalid_argument, "with all, the only filters are state and taskName");
    }
    QUEEN_TRY(const auto rows,
              engine.database.run(kListAllJobs(page.tenant, page.queue, page.selection, page.after,
                                               page.limit, finished)
                                      .owned_by(page.tenant)));
    std::optional<std::string> body;
    if (!rows.empty()) {
        body = write_listed_jobs(rows, page, engine.encryption.cipher());
    }
    co_return body;
}

} // namespace queen::broker
