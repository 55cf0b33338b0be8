#pragma once
#include "simulator/runner.hpp"

#include <queen/plugin/types.hpp>

namespace queen::conformance {

struct KeyShare {
    std::string key;
    std::int64_t weight;
    Nanoseconds duration;        ///< of each job
    double starts = 0, time = 0; ///< its shares, from 0 to 1
    bool starves = false;        ///< for so long that the broker would override the source
};

struct KeyShares {
    std::vector<KeyShare> keys;
    std::vector<std::string> warnings; ///< that the source has logged
};

/// Simulates a keyed queue whose keys all have a backlog. @errors as simulate()
Result<KeyShares> measure_key_shares(const Target& source);

} // namespace queen::conformance
