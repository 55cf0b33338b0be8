// The conditions of a measurement, which a reader needs in order to trust or repeat it.
#pragma once
#include "ab/experiment.hpp"
#include "load/http_connection.hpp"

namespace queen::bench::ab {

std::string describe_machine();

/// Asks a side's running broker what it has loaded. @throws std::runtime_error
Loaded inspect_side(const Side& side, const Endpoint& broker);

/// Measures how busy the machine is with other work, from its construction on.
class LoadMeter {
public:
    LoadMeter();
    /// @param measured_cpu seconds that the brokers and databases have used in that time
    MachineLoad read(double measured_cpu) const;

private:
    struct Reading {
        double busy = 0, total = 0; ///< CPU seconds of the machine
        double own = 0;             ///< of this process
    };
    static Reading take_reading();

    double average_ = 0;
    const Reading start_ = take_reading();
};

} // namespace queen::bench::ab
