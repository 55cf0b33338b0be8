// What a library's worker tells the broker apart from its pops and acks.
#include "base/text/formatted.hpp"
#include "broker/jobs/notices.hpp"
#include "broker/workers/reports.hpp"
#include "http/jobs/job_reader.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"

namespace queen::http {
namespace {

constexpr std::size_t kMaxReportBytes = std::size_t{64} << 10;
constexpr std::size_t kMaxReportedQueues = 100, kMaxReportedJobs = 10;

void copy_labels(BodyObject& from, json::Writer& out, BodyObject::Names names) {
    for (const std::string_view name : names) {
        const std::string text = as_label(from.string(name));
        text.empty() ? out.key(name).null() : out.key(name).string(text);
    }
}

void copy_counts(BodyObject& from, json::Writer& out, BodyObject::Names names) {
    for (const std::string_view name : names) {
        const auto number = from[name].integer();
        if (from[name].given() && number.value_or(-1) < 0) {
            from.reject(std::string(name) + " must be a whole number from 0");
        }
        number ? out.key(name).integer(*number) : out.key(name).null();
    }
}

Result<void> copy_group(BodyValue value, json::Writer& out) {
    BodyObject group(value, {"name", "waitsFor", "waitMs"});
    copy_labels(group, out.begin_object(), {"name", "waitsFor"});
    copy_counts(group, out, {"waitMs"});
    out.end_object();
    return group.finish();
}

Result<void> copy_queue(BodyValue value, json::Writer& out, std::vector<std::string>& names) {
    BodyObject queue(value, {"name", "tasks", "moreTasks", "fallback", "slots", "running",
                             "failedInARow", "groups"});
    const std::string& name = names.emplace_back(queue.required("name"));
    queue.check(check_name("name", name));
    out.begin_object().key("name").string(name).key("tasks").begin_array();
    queue.each("tasks", kMaxReportBytes, [&](BodyValue task) {
        out.string(as_label(task.text()));
        return Result<void>();
    });
    out.end_array().key("moreTasks").boolean(queue.boolean("moreTasks", false));
    if (queue.boolean("fallback", false)) {
        out.key("fallback").boolean(true);
    }
    copy_counts(queue, out, {"slots", "running", "failedInARow"});
    out.key("groups").begin_array();
    queue.each("groups", kMaxReportBytes, [&](BodyValue group) { return copy_group(group, out); });
    out.end_array().end_object();
    return queue.finish();
}

Result<void> copy_job(BodyValue value, json::Writer& out) {
    BodyObject job(
        value, {"queue", "taskName", "jobId", "partitionId", "offset", "startedAt", "timeoutMs"});
    copy_labels(job, out.begin_object(),
                {"queue", "taskName", "jobId", "partitionId", "startedAt"});
    copy_counts(job, out, {"offset", "timeoutMs"});
    out.end_object();
    return job.finish();
}

/// Keeps only the known members, so that readers can rely on their types.
Result<broker::WorkerReport> read_worker_report(std::string_view body) {
    if (body.size() > kMaxReportBytes) {
        return fail(Errc::invalid_argument,
                    formatted("a report must not exceed {} bytes", kMaxReportBytes));
    }
    BodyObject root(body, {"id", "app", "host", "pid", "library", "startedAt", "slots", "running",
                           "queues", "jobs", "stopped", "sharesSlots", "labels"});
    broker::WorkerReport report;
    report.id = root.required("id");
    root.check(check_name("id", report.id));
    report.stopped = root.boolean("stopped", false);
    json::Writer out(report.json);
    copy_labels(root, out.begin_object(), {"id", "app", "host", "library", "startedAt"});
    if (root["labels"].given()) {
        copy_labels(root, out, {"labels"});
    }
    copy_counts(root, out, {"pid", "slots", "running"});
    out.key("sharesSlots").boolean(root.boolean("sharesSlots", false));
    out.key("queues").begin_array();
    root.each("queues", kMaxReportedQueues,
              [&](BodyValue queue) { return copy_queue(queue, out, report.queues); });
    out.end_array().key("jobs").begin_array();
    root.each("jobs", kMaxReportedJobs, [&](BodyValue job) { return copy_job(job, out); });
    out.end_array().end_object();
    return root.finish(std::move(report));
}

Response post_worker(Call& call) {
    QUEEN_TRY(const auto report, bad_body(read_worker_report(call.request().body)));
    QUEEN_CHECK(check_queues(call, report.queues));
    QUEEN_CHECK(
        broker::report_worker(call.engine(), call.tenant(), report, !call.queues().limited()));
    co_return json_reply(R"({"intervalMs":)" +
                         std::to_string(broker::kWorkerReportInterval.count()) + "}");
}

Response get_workers(Call& call) {
    QUEEN_TRY(const PageQuery page, read_page(call.query(), 100));
    QUEEN_TRY(const auto queue, read_filter(call.query(), "queue"));
    auto list =
        co_await broker::list_workers(call.engine(), call.tenant(), queue, page.limit, page.offset);
    co_return report_reply(std::move(list));
}

Response post_notices(Call& call) {
    QUEEN_TRY(const auto queue,
              broker::subscribe_to_notices(call.engine(), call.tenant(), call.parameter("queue")));
    co_return json_reply(R"({"queue":)" + json::quoted(queue) + "}");
}

constexpr Route kWorkerRoutes[] = {
    {"POST", "/api/v1/workers", Level::consume, post_worker},
    {"GET", "/api/v1/workers", Level::follow, get_workers},
    {"POST", "/api/v1/resources/queues/:queue/notices", Level::consume, post_notices},
};

} // namespace

std::span<const Route> worker_routes() {
    return kWorkerRoutes;
}

} // namespace queen::http
