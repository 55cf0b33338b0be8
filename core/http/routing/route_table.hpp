#pragma once
#include "auth/identity.hpp"
#include "base/task.hpp"
#include "http/server/message.hpp"

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::http {

class Call;

using auth::Level;
using Response = Task<Result<Reply>>;

/// A handler runs on a worker. Its error becomes a response through error_reply().
using Handle = Response (*)(Call&);

struct Route {
    std::string_view method;
    /// Literal segments, `:name` for any one segment, and `*name` for all remaining segments.
    std::string_view pattern;
    Level level;
    Handle handle;
    std::string_view failure{}; ///< precedes the message of a server error: "configure failed"
    bool head = true;           ///< a GET that changes nothing, and so also serves HEAD
    bool checks_body = false;   ///< the handler runs RequestCheck while it reads, to save a pass
};

/// The whole API. If two patterns match a path, the earlier one wins.
std::span<const Route> all_routes();

/// Finds the route of a request: a comparison of segments, no parsing. @thread any
class RouteTable {
public:
    explicit RouteTable(std::span<const Route> routes);

    struct Match {
        const Route* route = nullptr; ///< null: see `allowed`
        Parameters parameters;
        std::vector<std::string_view> allowed; ///< methods of a known path; empty: unknown path
    };
    /// HEAD finds the GET route when that allows it.
    Match find(std::string_view method, const std::vector<std::string>& segments) const;

private:
    struct Entry {
        const Route* route;
        std::vector<std::string_view> segments;
        bool rest; ///< ends in `*name`
    };
    static bool fits(const Entry& entry, const std::vector<std::string>& segments) noexcept;
    static Parameters parameters_of(const Entry& entry, const std::vector<std::string>& segments);

    std::vector<Entry> entries_;
};

} // namespace queen::http
