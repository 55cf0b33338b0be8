// The set-up of a queue, and the options of --set and --try that change it.
#pragma once
#include "replay/recording.hpp"

namespace queen::bench::what_if {

struct Setup {
    explicit Setup(const replay::Recording& recording);

    /// @param changes KEY=VALUE pairs, separated by commas
    /// @throws std::invalid_argument
    void apply(const std::string& changes);
    /// Finds the plugin. @throws std::invalid_argument if the set-up is incomplete or impossible
    conformance::Scenario scenario() const;

    std::string queue;
    std::span<const std::string> keys;
    DeliveryMode delivery;
    conformance::QueueRules rules;
    conformance::WorkerPool workers;
    replay::RecordedSource source;
    bool source_chosen = false; ///< by the user, who may also name a path
    std::optional<Nanoseconds> work_time;
};

/// @param pattern see matches_key() @throws std::invalid_argument
void check_key_exists(std::span<const std::string> keys, const std::string& pattern);

} // namespace queen::bench::what_if
