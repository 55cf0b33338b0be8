#include "broker/statistics/event_reporter.hpp"
#include "http/fetch/fetch_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"

namespace queen::http {
namespace {

std::string_view queue_of(const broker::FetchEntry& entry) {
    return entry.name.queue;
}

Response post_fetch(Call& call) {
    QUEEN_TRY(auto request, read_fetch(call.request().body));
    QUEEN_CHECK(check_queues(call, request.entries, queue_of));
    request.tenant = call.tenant();
    for (const auto& entry : request.entries) {
        call.engine().events.add(
            {request.tenant, std::string(queue_of(entry)), metrics::QueueEvent::Kind::polled});
    }
    request.max_wait = std::min(request.max_wait, call.services().settings.limits.max_wait);
    call.set_repeatable(true);
    std::stop_token client_gone;
    if (request.max_wait.count() > 0) {
        std::stop_source source;
        client_gone = source.get_token();
        call.exchange().watch([source]() mutable { source.request_stop(); });
    }
    QUEEN_TRY(auto body, call.engine().fetcher.fetch(request, client_gone));
    co_return json_reply(std::move(body));
}

Response post_changed(Call& call) {
    QUEEN_TRY(const auto entries, read_changed(call.request().body));
    QUEEN_CHECK(check_queues(call, entries, &broker::ChangedEntry::queue));
    co_return co_await call.report(
        broker::changed_partitions(call.engine(), call.tenant(), entries));
}

Response post_positions(Call& call) {
    QUEEN_TRY(const auto request, read_positions(call.request().body));
    if (!request.entries && call.queues().limited()) {
        co_return fail(Errc::forbidden, "Insufficient permissions: the token is limited to some "
                                        "queues, so entries is required");
    }
    if (!request.entries) {
        co_return co_await call.report(
            broker::all_group_positions(call.engine(), call.tenant(), request.group));
    }
    QUEEN_CHECK(check_queues(call, *request.entries, &broker::NamedPartition::queue));
    QUEEN_TRY(auto body, broker::group_positions(call.engine(), call.tenant(), request.group,
                                                 *request.entries));
    co_return json_reply(std::move(body));
}

constexpr Route kFetchRoutes[] = {
    {"POST", "/api/v1/consumer-groups/positions", Level::read_only, post_positions, "read failed"},
    {"POST", "/api/v1/fetch", Level::read_only, post_fetch, "read failed"},
    {"POST", "/api/v1/partitions/changed", Level::read_only, post_changed, "read failed"},
};

} // namespace

std::span<const Route> fetch_routes() {
    return kFetchRoutes;
}

} // namespace queen::http
