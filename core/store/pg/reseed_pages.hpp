#pragma once
#include "store/pg/asker.hpp"

#include <span>

namespace queen::store {

/// Pages of reseed scans (log_reseed_v1). CallbackBatcher describes the members.
struct ReseedPages {
    using Request = ReseedQuery;
    using Outcome = ReseedPage;
    static constexpr Lane kLane = Lane::admin; ///< a pop must not wait for a scan
    static constexpr Repeat kRepeat = Repeat::once;
    static constexpr std::size_t kMaxWeight = 128;

    /// A scan that is past its first page belongs to a large queue, so it fills a statement.
    static std::size_t weight(const Request& request) { return request.after ? kMaxWeight : 1; }
    static Result<Rows> run(Session& session, std::span<const Request> requests);
    static Result<std::vector<std::optional<Outcome>>> decode(const Rows& rows,
                                                              std::span<const Request> requests);
};

} // namespace queen::store
