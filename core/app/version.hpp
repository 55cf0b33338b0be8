#pragma once
#include <string>

namespace queen::app {

/// The abbreviated commit that the program was built from, or "unknown".
extern const char* const kCommit;

/// What --version prints after the program's name: "0.1.0 (commit 3afd654c, schema 5)".
std::string version();

} // namespace queen::app
