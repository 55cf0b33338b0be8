#pragma once
#include <queen/plugin/ranking.hpp>

#include <map>
#include <string>
#include <tuple>

namespace queen::script {

/// Bounds the time that one function of a script wastes on calls that exhaust a budget. A budget
/// alone would not, because a queue can have a million keys.
///
/// After an overrun, the function is not called for that key until the period ends. Once overruns
/// have taken a fiftieth of the period, it is not called for any key.
class Overruns {
public:
    bool skips(const plugin::PendingPartition& key, SteadyTime now);
    /// The error of an overrun for that key, or else for another key of its queue; null if there is
    /// none. Errors name their keys, which the users of other queues and tenants must not see.
    const std::string* error_for(const plugin::PendingPartition& key) const;
    void add(const plugin::PendingPartition& key, std::string error, SteadyTime start,
             SteadyTime end);

private:
    static constexpr Nanoseconds kPeriod = std::chrono::seconds(10);

    /// By tenant, queue and key.
    std::map<std::tuple<std::string, std::string, std::string>, std::string, std::less<>> errors_;
    Nanoseconds wasted_{};
    SteadyTime until_{};
};

} // namespace queen::script
