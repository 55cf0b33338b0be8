#pragma once
#include "ab/experiment.hpp"
#include "load/deployment.hpp"

namespace queen::bench::ab {

struct TooSlow : std::runtime_error {
    using std::runtime_error::runtime_error;
};

/// The clients of one side. They stay connected between calls, but send requests only during them.
class Load {
public:
    virtual ~Load() = default;

    /// Runs the clients and records the traffic in `round` and `outcome`.
    /// @throws TooSlow if messages remain after `grace`; std::runtime_error if one fails
    /// verification
    virtual void run(Nanoseconds duration, Nanoseconds grace, Round& round, Outcome& outcome) = 0;
    /// Measures the figures of Case::probed, each for half of `duration`. Later runs have no rate.
    virtual void probe(Nanoseconds /*duration*/, Nanoseconds /*grace*/, Round& /*round*/,
                       Outcome& /*outcome*/) {}
    /// Like run(), before the first round.
    virtual void warm_up(Nanoseconds duration, Nanoseconds grace, Outcome& outcome) {
        Round ignored;
        run(duration, grace, ignored, outcome);
    }
};

/// Fills the deployment's empty database for a case and returns the clients.
std::unique_ptr<Load> prepare_load(const Deployment& deployment, const Case& test,
                                   std::uint64_t seed);

} // namespace queen::bench::ab
