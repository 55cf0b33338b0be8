#pragma once
#include <cstring>
#include <random>
#include <string>

namespace queen::broker {

/// `count` message hashes of 16 bytes each.
inline std::string random_hashes(std::mt19937_64& random, std::size_t count) {
    std::string hashes(count * 16, '\0');
    for (std::size_t at = 0; at < hashes.size(); at += 8) {
        const std::uint64_t word = random();
        std::memcpy(&hashes[at], &word, sizeof word);
    }
    return hashes;
}

} // namespace queen::broker
