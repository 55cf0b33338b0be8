// mesh/budget.hpp - rate limits for what peers send. A budget belongs to the sender and not to a
// connection, so reconnecting does not reset it. The sender is the server id if that was
// authenticated with the secret, and otherwise the address. For IPv6 only the first 64 bits count,
// because one machine can use all the addresses in a /64.
#pragma once
#include "options.hpp"

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>

namespace queen::mesh {

/// A token bucket that holds at most one second's allowance. Below zero, its owner has to wait.
struct Budget {
    double hints = 0, bytes = 0;
    SteadyTime filled;
};

/// Invariant: an unused budget is kept until it has refilled. It then equals a new one, so dropping
/// it gives its owner no advantage.
class Budgets {
public:
    explicit Budgets(const Options& options) : options_(options) {}

    std::shared_ptr<Budget> of(const std::string& owner, SteadyTime now);
    /// Deducts from the budget. @return when the owner may send again; `now` if there is no wait
    SteadyTime pay(Budget& budget, std::size_t hints, std::size_t bytes, SteadyTime now) const;
    std::size_t size() const noexcept { return all_.size(); }

private:
    void fill(Budget& budget, SteadyTime now) const;
    bool full(const Budget& budget) const noexcept;

    static constexpr std::size_t kFewest = 64; ///< no cleanup below this many budgets
    const Options& options_;
    std::map<std::string, std::shared_ptr<Budget>, std::less<>> all_;
    std::size_t look_at_ = kFewest;
};

/// The budget owner for a connection without an authenticated id. @param host a numeric address
std::string owner_at(const std::string& host);

} // namespace queen::mesh
