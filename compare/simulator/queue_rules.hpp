// The options of a queue that decide when its jobs start. docs/api/limits.md explains them.
#pragma once
#include "model/key_weights.hpp"

#include <queen/plugin/types.hpp>

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::conformance {

struct Rate {
    std::int64_t count = 0; ///< 0 for no limit
    std::chrono::milliseconds period{1'000};

    /// Reads "100/m", "5/10s", or "" for none.
    static std::optional<Rate> parse(std::string_view text);
    std::string text() const;
    Nanoseconds gap() const { return count > 0 ? Nanoseconds(period) / count : Nanoseconds{}; }
};

struct Limit {
    std::int64_t running = 0; ///< 0 for no limit
    Rate rate{};
    std::int64_t burst = 0; ///< 0 for the default
    bool sliding = false;

    bool any() const { return running > 0 || rate.count > 0; }
};

/// Values by key, or by a prefix that ends with `*`.
template <class Value>
using ByKey = std::map<std::string, Value, std::less<>>;

/// The entry for the key itself, or else for its longest prefix; null for none.
template <class Value>
const typename ByKey<Value>::value_type* best_match(const ByKey<Value>& all, std::string_view key) {
    auto found = all.find(key);
    for (std::size_t size = key.size() + 1; found == all.end() && !all.empty() && size-- > 0;) {
        found = all.find(std::string(key.substr(0, size)) + "*");
    }
    return found == all.end() ? nullptr : &*found;
}

struct QueueRules {
    struct Override {
        std::optional<std::int64_t> running, burst;
        std::optional<Rate> rate;
    };

    bool keyed = false;
    Limit limit{}, per_key{};
    ByKey<Override> overrides{};
    ByKey<std::int64_t> weights{}, operator_weights{};
    Nanoseconds delay{}, window{}, min_pop_wait{};

    bool limited() const { return limit.any() || per_key.any() || !overrides.empty(); }
    Limit limit_of(std::string_view key) const;
    std::int64_t weight_of(std::string_view key) const;
    KeyWeights key_weights() const;
};

/// Counts the jobs under one limit.
class Limiter {
public:
    explicit Limiter(Limit limit = {});

    /// How many jobs may start now.
    std::int64_t room(SteadyTime now) const;
    /// When the rate allows a start. That may be in the past.
    SteadyTime next_start() const;
    void start(SteadyTime now);
    void finish() { --running_; }

    std::int64_t running() const { return running_; }
    const Limit& limit() const { return limit_; }

private:
    Limit limit_;
    std::int64_t running_ = 0;
    SteadyTime full_at_{};           ///< of a token bucket
    std::vector<SteadyTime> starts_; ///< of a sliding window
};

} // namespace queen::conformance
