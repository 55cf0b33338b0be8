#pragma once
#include "chaos/background_traffic.hpp"
#include "chaos/testbed.hpp"

namespace queen::bench {

/// The random parameters of one fault and the objects that it acts on.
struct Injection {
    Testbed& testbed;
    BackgroundTraffic& traffic;
    LinkedBroker& broker;
    std::chrono::milliseconds length;
};

struct FaultKind {
    std::string_view name;
    std::string_view description;
    int weight; ///< relative frequency; slow faults are rarer
    /// Leaves every process running. The caller restores the links.
    void (*inject)(const Injection& injection);
    bool needs_mount = false;
};

std::span<const FaultKind> fault_kinds();

} // namespace queen::bench
