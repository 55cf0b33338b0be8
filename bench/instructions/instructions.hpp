// Counts the instructions of a workload. Unlike times, they do not depend on the machine's load.
#pragma once
#include "base/json/json.hpp"
#include "load/measurement.hpp"

#include <filesystem>

namespace queen::bench {

struct InstructionOptions {
    RunOptions run;
    std::string queend;
    std::int64_t requests = 0;      ///< in each round
    std::filesystem::path profiles; ///< empty: keeps none
};

/// Instructions for each request, in the cheapest round.
struct InstructionCount {
    std::string workload;
    double requests_per_message = 0;
    double broker = 0, postgres = 0;
};

std::vector<InstructionCount> count_instructions(std::span<const Workload> workloads,
                                                 const InstructionOptions& options,
                                                 std::ostream& progress);

void print(std::ostream& out, const std::vector<InstructionCount>& counts);
void write(json::Writer& json, const InstructionCount& count);

} // namespace queen::bench
