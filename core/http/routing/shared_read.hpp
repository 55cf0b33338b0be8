#pragma once
#include "broker/stats/figure_reads.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {

/// Responds with the JSON that `read` produces, or with "Queue not found". Only a few such reads
/// run at a time, and identical requests share one, so that dashboards cannot overload the
/// database.
inline void reply_with_shared_read(Call& call,
                                   std::function<void(Done<std::optional<std::string>>)> read) {
    const auto start = [read = std::move(read)](const Resume<broker::Report>& resume) {
        read(resume);
    };
    spawn(call.report(suspend<broker::Report>(start)),
          [self = call.shared_from_this()](Result<Reply> reply) {
              self->reply(reply ? std::move(*reply) : error_reply(reply.error(), "read failed"));
          });
}

} // namespace queen::http
