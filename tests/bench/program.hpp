#pragma once
#include "app/embedded/child_process.hpp"
#include "base/descriptor.hpp"
#include "base/json/json.hpp"
#include "support/paths.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <stdexcept>

namespace queen::bench {

/// @param errors receives the standard error; by default, it is part of the output
inline app::Finished run_bench(std::vector<std::string> arguments, int errors = -1) {
    arguments.insert(arguments.begin(), build_path("bin/queen-bench"));
    app::Command command{.arguments = std::move(arguments), .errors = errors};
    for (char** variable = environ; *variable != nullptr; ++variable) {
        command.environment.emplace_back(*variable);
    }
    return app::run(command).value();
}

/// Returns the JSON report of a run. @throws std::runtime_error with the output if the run fails
inline json::Document bench_report(std::vector<std::string> arguments) {
    arguments.insert(arguments.end(), {"--json", "--quiet"});
    // libpq prints a warning to standard error if the server crashes during a connection attempt.
    const Descriptor error_file(::memfd_create("errors", MFD_CLOEXEC));
    const app::Finished finished = run_bench(std::move(arguments), error_file.get());
    auto document = json::Document::parse(finished.output);
    if (!finished.succeeded() || !document) {
        std::ifstream file("/proc/self/fd/" + std::to_string(error_file.get()));
        const std::string errors(std::istreambuf_iterator<char>(file), {});
        // CI's summary has only the first lines. The verification comes last in a report.
        constexpr std::size_t kEnd = 160;
        const std::string& output = finished.output;
        throw std::runtime_error(app::describe_status(finished.status) + ": " +
                                 output.substr(output.size() - std::min(output.size(), kEnd)) +
                                 "\n" + errors + output);
    }
    return std::move(*document);
}

} // namespace queen::bench
