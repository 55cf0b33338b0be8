#pragma once
#include "app/embedded/child_process.hpp"
#include "base/json.hpp"

#include <unistd.h>

#include <stdexcept>

namespace queen::bench {

inline app::Finished run_bench(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), QUEEN_BIN_DIR "/queen-bench");
    app::Command command{.arguments = std::move(arguments)};
    for (char** variable = environ; *variable != nullptr; ++variable) {
        command.environment.emplace_back(*variable);
    }
    return app::run(command).value();
}

/// Returns the JSON report of a run. @throws std::runtime_error with the output if the run fails
inline json::Document bench_report(std::vector<std::string> arguments) {
    arguments.insert(arguments.end(), {"--json", "--quiet"});
    const app::Finished finished = run_bench(std::move(arguments));
    auto document = json::Document::parse(finished.output);
    if (!finished.succeeded() || !document) {
        throw std::runtime_error(finished.output);
    }
    return std::move(*document);
}

} // namespace queen::bench
