// Keeps a crash inside a canary from repeating at every start. A canary is a source that serves
// only as arm `b` of splits, so arm `a` can serve in its place.
//
// The signal handler appends a line to a file in the data directory. The line has the plugin's
// name and a hash of its library and options, so it no longer applies once these have changed.
#pragma once
#include "pluginhost/crash_report.hpp"
#include "settings/settings.hpp"

namespace queen::app {

/// @thread main
class Canaries {
public:
    explicit Canaries(const std::string& data_directory);

    /// The settings without the canaries that have crashed the broker. Logs those.
    settings::Settings without_crashed(settings::Settings settings);
    /// From now on, a crash inside a canary of these settings is recorded.
    /// @return what was watched before, to restore it after a rejected reload
    pluginhost::CrashRecords watch(const settings::Settings& settings) const;
    /// Gives every canary a new chance. @return the names of those that were left out
    std::vector<std::string> forget_crashes();

private:
    const std::string directory_, file_;
    std::vector<std::string> left_out_;
};

} // namespace queen::app
