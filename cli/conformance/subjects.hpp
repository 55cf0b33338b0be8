// Applies the SDK's conformance checks to a plugin library.
#pragma once
#include "simulator/runner.hpp"

namespace queen::conformance {

/// The checks for the library's kind. The first one only creates an instance; if it fails, the
/// others cannot pass. They refer to `target`.
std::vector<Check> checks_for(const Target& target);

} // namespace queen::conformance
