// The seeds of random tests. tests/support/seeds.py reads QUEEN_SEEDS in the same way.
#pragma once
#include <gtest/gtest.h>

#include <cstdlib>
#include <functional>
#include <string>

namespace queen::test {

/// Runs `check` with the first `few` seeds, or with `many` if QUEEN_MANY_SEEDS is set, until one
/// fails. QUEEN_SEEDS=27, or QUEEN_SEEDS=27:40 for a range, replaces them.
inline void for_each_seed(unsigned few, unsigned many, const std::function<void(unsigned)>& check) {
    unsigned long seed = 1;
    unsigned long end = 1 + (std::getenv("QUEEN_MANY_SEEDS") != nullptr ? many : few);
    if (const char* chosen = std::getenv("QUEEN_SEEDS")) {
        const std::string text = chosen;
        seed = std::stoul(text);
        end = text.contains(':') ? std::stoul(text.substr(text.find(':') + 1)) : seed + 1;
    }
    for (; seed < end && !testing::Test::HasFailure(); ++seed) {
        SCOPED_TRACE("to repeat it, set QUEEN_SEEDS=" + std::to_string(seed));
        check(static_cast<unsigned>(seed));
    }
}

} // namespace queen::test
