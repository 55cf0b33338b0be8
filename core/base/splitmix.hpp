#pragma once
#include <cstdint>

namespace queen {

/// The output function of the SplitMix64 generator.
constexpr std::uint64_t mix(std::uint64_t n) noexcept {
    n = (n ^ (n >> 30U)) * 0xbf58476d1ce4e5b9U;
    n = (n ^ (n >> 27U)) * 0x94d049bb133111ebU;
    return n ^ (n >> 31U);
}

/// The n-th output of that generator: a random number that every process can reproduce.
constexpr std::uint64_t splitmix(std::uint64_t n) noexcept {
    return mix(n * 0x9e3779b97f4a7c15U);
}

} // namespace queen
