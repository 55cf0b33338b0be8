// A plugin library, and the process of its own in which a check or a simulation runs it.
#pragma once
#include "base/result.hpp"
#include "pluginhost/library.hpp"

#include <functional>
#include <string>
#include <vector>

namespace queen::conformance {

struct Target {
    pluginhost::Inspection library; ///< must be compatible
    /// For a mesh, $node, $address and $peers in a value are replaced for each instance.
    std::map<std::string, std::string> options;
    pluginhost::Inherited inherited;
    std::string conninfo;                ///< empty: no database
    std::vector<std::string> partitions; ///< extra names for the delivery checks
    std::string queue = "jobs";          ///< the name of the queue in a simulation
};

struct Check {
    std::string name; ///< a sentence in lower case
    std::function<void()> run;
};

/// Runs a check in a child process, so that a crash or a hang fails only that check.
/// @return the distinct failure messages, which are empty if it passed
/// @errors internal: the process could not be started
/// @thread the only thread of the process
Result<std::vector<std::string>> run_isolated(const Check& check);

} // namespace queen::conformance
