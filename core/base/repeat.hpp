#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"

#include <functional>
#include <stop_token>
#include <string>

namespace queen {

/// A background job that consists of rounds.
struct RepeatedJob {
    /// Runs one round. @return when the next one starts
    std::function<Task<SteadyTime>()> round;
    /// Receives the text of an exception that ended a round.
    std::function<void(const std::string&)> report;
    Nanoseconds pause_after_exception;
};

/// Runs the job's rounds until a stop is requested. An exception ends only its round.
Task<> repeat_until_stopped(Ticker& ticker, Workers& workers, const Clock& clock, RepeatedJob job,
                            std::stop_token stop);

} // namespace queen
