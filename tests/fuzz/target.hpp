#pragma once
#include "base/assert.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace queen::fuzz {

// Each fuzz target defines both functions.

/// Valid inputs for the fuzzer to start from.
std::vector<std::string> examples();
/// Aborts if the parser breaks one of its properties on this input.
void test_input(std::string_view input);

} // namespace queen::fuzz
