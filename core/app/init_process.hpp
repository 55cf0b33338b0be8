#pragma once

namespace queen::app {

/// Runs this program again as a child and acts as its init: it forwards signals and reaps every
/// orphan. As process 1 of a container, the broker would otherwise collect zombies, and reaping
/// them in the broker would take the exit statuses that its own threads wait for.
/// @return the child's exit status, or 128 plus the signal that ended it
/// @throws std::system_error if the child cannot be started
int run_as_init(char** argv);

} // namespace queen::app
