#pragma once
#include <queen/plugin/types.hpp>

#include <map>
#include <string>

namespace queen::script {

/// Bounds the time that one function of a script wastes on calls that exhaust a budget. A budget
/// alone would not, because a queue can have a million keys.
///
/// After an overrun, the function is not called for that key until the period ends. Once overruns
/// have taken a fiftieth of the period, it is not called for any key.
class Overruns {
public:
    /// The error that takes the place of the call; null if the function should be called.
    const std::string* error_for(std::string_view key, SteadyTime now);
    void add(std::string_view key, std::string error, SteadyTime start, SteadyTime end);

private:
    static constexpr Nanoseconds kPeriod = std::chrono::seconds(10);

    std::map<std::string, std::string, std::less<>> errors_; ///< by key
    Nanoseconds wasted_{};
    SteadyTime until_{};
};

} // namespace queen::script
