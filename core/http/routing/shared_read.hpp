#pragma once
#include "broker/admin/admin.hpp"
#include "http/routing/call.hpp"

namespace queen::http {

/// Responds with the JSON that `read` produces, or with "Queue not found". Only a few such reads
/// run at a time, and identical requests share one, so that dashboards cannot overload the
/// database.
inline void reply_with_shared_read(Call& call,
                                   std::function<void(Done<std::optional<std::string>>)> read) {
    call.set_repeatable(true);
    const Request& request = call.request();
    call.engine().admin.figures().ask(
        broker::figure_question("route",
                                {call.tenant(), request.path, request.query, request.body}),
        [read = std::move(read)](SteadyTime, auto done) { read(std::move(done)); },
        call.figures("read failed", "Queue not found"));
}

} // namespace queen::http
