// Checks that a candidate source eventually delivers every message of a simulated queue.
#pragma once
#include "candidates_conformance.hpp"

namespace queen::conformance {

struct DeliverySubject {
    using Reseed = std::function<void(const plugin::Scope&, plugin::Ticket, Nanoseconds window)>;

    /// Creates a source that sends its reseed requests to the argument.
    std::function<Loaded(Reseed)> load;
    /// Partition names to use in addition to the built-in ones.
    std::vector<std::string> partitions;
};

} // namespace queen::conformance
