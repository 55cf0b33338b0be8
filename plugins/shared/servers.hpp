// shared/servers.hpp - the other brokers from which a mesh has received messages, by server id.
#pragma once
#include <queen/plugin/types.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace queen::shared {

inline constexpr std::size_t kMostServers = 1024;
inline constexpr std::chrono::hours kForgotten{1}; ///< a broker silent for this long is forgotten

/// `Server::last` must be the time of the last message from that broker.
/// Invariant: at most kMostServers ids are kept. The one that has been silent longest is evicted.
template <class Server>
class Servers {
public:
    using Rows = std::map<std::string, Server, std::less<>>;
    using Row = typename Rows::value_type;

    /// The result of heard(): the id's row, and whether it was just added.
    struct Heard {
        Row& row;
        bool added;
    };
    Heard heard(std::string_view id) {
        const auto found = rows_.find(id);
        if (found != rows_.end()) {
            return {*found, false};
        }
        if (rows_.size() >= kMostServers) {
            rows_.erase(
                std::min_element(rows_.begin(), rows_.end(), [](const Row& a, const Row& b) {
                    return a.second.last < b.second.last;
                }));
        }
        return {*rows_.emplace(std::string(id), Server{}).first, true};
    }
    void forget(SteadyTime now) {
        std::erase_if(rows_, [&](const Row& row) { return now - row.second.last > kForgotten; });
    }
    /// The number of brokers whose last message is more recent than `threshold`.
    std::size_t alive(SteadyTime now, Nanoseconds threshold) const {
        return static_cast<std::size_t>(
            std::count_if(rows_.begin(), rows_.end(),
                          [&](const Row& row) { return now - row.second.last < threshold; }));
    }
    Rows& rows() noexcept { return rows_; }
    const Rows& rows() const noexcept { return rows_; }

private:
    Rows rows_;
};

} // namespace queen::shared
