#include "broker/fetch/fetcher.hpp"
#include "http/fetch/fetch_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/shared_read.hpp"

namespace queen::http {
namespace {

Done<std::string> respond(Call& call) {
    return broker::always(call.figures("read failed", {}));
}

} // namespace

void fetch(const std::shared_ptr<Call>& call) {
    auto request = read_fetch(call->request().body);
    if (!request) {
        call->reply(error_reply(request.error()));
        return;
    }
    request->tenant = call->tenant();
    request->max_wait = std::min(request->max_wait, call->services().settings.limits.max_wait);
    call->set_repeatable(true);
    const bool waits = request->max_wait.count() > 0;
    auto cancel = call->engine().fetcher.fetch(std::move(*request), respond(*call));
    if (waits) {
        call->exchange().watch(std::move(cancel));
    }
}

void changed_partitions(const std::shared_ptr<Call>& call) {
    auto entries = read_changed(call->request().body);
    if (!entries) {
        call->reply(error_reply(entries.error()));
        return;
    }
    FetchStore& store = required(call->services().offsets);
    reply_with_shared_read(*call, [&store, call, entries = std::move(*entries)](auto done) {
        store.changed(call->tenant(), entries, broker::always(std::move(done)));
    });
}

void group_positions(const std::shared_ptr<Call>& call) {
    auto request = read_positions(call->request().body);
    if (!request) {
        call->reply(error_reply(request.error()));
        return;
    }
    FetchStore& store = required(call->services().offsets);
    if (auto& entries = request->entries) {
        store.positions(call->tenant(), request->group, std::move(*entries), respond(*call));
        return;
    }
    reply_with_shared_read(*call, [&store, call, group = request->group](auto done) {
        store.all_positions(call->tenant(), group, broker::always(std::move(done)));
    });
}

std::span<const Route> fetch_routes() {
    static constexpr Route kRoutes[] = {
        {"POST", "/api/v1/consumer-groups/positions", Level::read_only, group_positions},
        {"POST", "/api/v1/fetch", Level::read_only, fetch},
        {"POST", "/api/v1/partitions/changed", Level::read_only, changed_partitions},
    };
    return kRoutes;
}

} // namespace queen::http
