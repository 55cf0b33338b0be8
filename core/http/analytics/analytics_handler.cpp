#include "broker/analytics/reports.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/route_policy.hpp"

namespace queen::http {
namespace {

using broker::ReportKind;
using broker::ReportQuery;

constexpr std::int32_t kDefaultQueues = 100;

struct View {
    std::string_view name;
    ReportKind report;
    std::int32_t default_limit = kDefaultQueues;
};

constexpr View kViews[] = {
    {"queue-lag", ReportKind::queue_lag},
    {"queue-ops", ReportKind::queue_ops},
    {"queue-parked-replicas", ReportKind::parked},
    {"workload", ReportKind::workload},
    {"worker-metrics", ReportKind::workers},
    {"system-metrics", ReportKind::system},
    {"retention", ReportKind::retention},
    {"dlq-signatures", ReportKind::dlq_signatures, 200},
    {"partition-liveness", ReportKind::liveness, 20},
    {"postgres-stats", ReportKind::postgres},
};

Result<ReportQuery> read_query(const Call& call, ReportKind report, std::int32_t default_limit) {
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
                                       {"group", &query.group},
                                       {"after", &query.after},
                                       {"interval", &interval}}) {
        auto value = read_filter(call.query(), name);
        if (!value) {
            return fail(value.error());
        }
        *target = std::move(*value);
    }
    query.interval = interval.value_or("hour");
    if (report == ReportKind::pushes && query.interval != "minute" && query.interval != "hour" &&
        query.interval != "day") {
        return fail(not_allowed("interval", "minute, hour or day", query.interval));
    }
    if (report == ReportKind::dlq_signatures && !query.queue) {
        return fail(Errc::invalid_argument, "queue required");
    }
    if (report == ReportKind::queue) {
        query.queue = call.parameter("queue");
    }
    return query;
}

Response report(Call& call, ReportKind kind, std::int32_t default_limit = kDefaultQueues) {
    if (kind == ReportKind::workers || kind == ReportKind::system || kind == ReportKind::postgres) {
        QUEEN_CHECK(check_unrestricted(call.identity()));
    }
    QUEEN_TRY(const ReportQuery query, read_query(call, kind, default_limit));
    co_return co_await call.report(
        broker::analytics_report(call.engine(), call.tenant(), kind, query));
}

Response get_dashboard(Call& call) {
    return report(call, ReportKind::status);
}

Response get_status_of_queues(Call& call) {
    return report(call, ReportKind::queues);
}

Response get_queue(Call& call) {
    constexpr std::int32_t kPartitions = 1'000;
    return report(call, ReportKind::queue, kPartitions);
}

Response get_pushes(Call& call) {
    return report(call, ReportKind::pushes);
}

Response get_view(Call& call) {
    for (const View& view : kViews) {
        if (view.name == call.parameter("view")) {
            co_return co_await report(call, view.report, view.default_limit);
        }
    }
    co_return error_reply(404, "no_such_route", "Not Found");
}

constexpr Route kAnalyticsRoutes[] = {
    {"GET", "/api/v1/status", Level::read_only, get_dashboard, "read failed"},
    {"GET", "/api/v1/status/queues", Level::read_only, get_status_of_queues, "read failed"},
    {"GET", "/api/v1/status/queues/:queue", Level::read_only, get_queue, "read failed"},
    {"GET", "/api/v1/status/analytics", Level::read_only, get_pushes, "read failed"},
    {"GET", "/api/v1/analytics/:view", Level::read_only, get_view, "read failed"},
};

} // namespace

std::span<const Route> analytics_routes() {
    return kAnalyticsRoutes;
}

} // namespace queen::http
