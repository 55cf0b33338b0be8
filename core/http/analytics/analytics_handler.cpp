#include "http/parsing/page_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/shared_read.hpp"
#include "ports/analytics_store.hpp"

namespace queen::http {
namespace {

constexpr std::int32_t kDefaultLimit = 100;

struct View {
    std::string_view name;
    Report report;
    std::int32_t default_limit = kDefaultLimit;
};

constexpr View kViews[] = {
    {"queue-lag", Report::queue_lag},
    {"queue-ops", Report::queue_ops},
    {"queue-parked-replicas", Report::parked},
    {"workload", Report::workload},
    {"worker-metrics", Report::workers},
    {"system-metrics", Report::system},
    {"retention", Report::retention},
    {"dlq-signatures", Report::dlq_signatures, 200},
    {"partition-liveness", Report::liveness, 20},
    {"postgres-stats", Report::postgres},
};

Result<ReportQuery> read_query(const Call& call, Report report, std::int32_t default_limit) {
    const auto page = read_page(call.query(), default_limit);
    if (!page) {
        return fail(page.error());
    }
    ReportQuery query;
    query.from = page->from;
    query.to = page->to;
    query.limit = page->limit;
    query.offset = page->offset;
    std::optional<std::string> interval;
    for (const auto& [name, target] : {std::pair{"queue", &query.queue},
                                       {"namespace", &query.name_space},
                                       {"task", &query.task},
                                       {"hostname", &query.broker},
                                       {"after", &query.after},
                                       {"interval", &interval}}) {
        auto value = read_filter(call.query(), name);
        if (!value) {
            return fail(value.error());
        }
        *target = std::move(*value);
    }
    query.interval = interval.value_or("hour");
    if (report == Report::pushes && query.interval != "minute" && query.interval != "hour" &&
        query.interval != "day") {
        return fail(not_allowed("interval", "minute, hour or day", query.interval));
    }
    if (report == Report::dlq_signatures && !query.queue) {
        return fail(Errc::invalid_argument, "queue required");
    }
    if (report == Report::queue) {
        query.queue = call.parameter("queue");
    }
    return query;
}

void send_report(const std::shared_ptr<Call>& call, Report report,
                 std::int32_t default_limit = kDefaultLimit) {
    AnalyticsStore& store = required(call->services().analytics);
    auto query = read_query(*call, report, default_limit);
    if (!query) {
        call->reply(error_reply(query.error()));
        return;
    }
    reply_with_shared_read(*call, [&store, call, report, query = std::move(*query)](auto done) {
        store.report(call->tenant(), report, query, std::move(done));
    });
}

} // namespace

void status_summary(const std::shared_ptr<Call>& call) {
    send_report(call, Report::status);
}

void status_queues(const std::shared_ptr<Call>& call) {
    send_report(call, Report::queues);
}

void status_queue(const std::shared_ptr<Call>& call) {
    constexpr std::int32_t kPartitions = 1'000;
    send_report(call, Report::queue, kPartitions);
}

void status_pushes(const std::shared_ptr<Call>& call) {
    send_report(call, Report::pushes);
}

void analytics_view(const std::shared_ptr<Call>& call) {
    for (const View& view : kViews) {
        if (view.name == call->parameter("view")) {
            send_report(call, view.report, view.default_limit);
            return;
        }
    }
    call->reply(error_reply(404, "no_such_route", "Not Found"));
}

std::span<const Route> analytics_routes() {
    static constexpr Route kRoutes[] = {
        {"GET", "/api/v1/status", Level::read_only, status_summary},
        {"GET", "/api/v1/status/queues", Level::read_only, status_queues},
        {"GET", "/api/v1/status/queues/:queue", Level::read_only, status_queue},
        {"GET", "/api/v1/status/analytics", Level::read_only, status_pushes},
        {"GET", "/api/v1/analytics/:view", Level::read_only, analytics_view},
    };
    return kRoutes;
}

} // namespace queen::http
