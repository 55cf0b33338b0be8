// Finds the fewest slots with which every customer meets its targets.
#pragma once
#include "what_if/target.hpp"

namespace queen::bench::what_if {

struct FewestSlots {
    std::optional<std::int64_t> slots;
    std::string text;
};

FewestSlots find_slots(const Predictor& predictor, Setup setup,
                       std::span<const WaitTarget> targets);

} // namespace queen::bench::what_if
