#pragma once
#include "cli/command_line.hpp"
#include "cli/scripted_server.hpp"

namespace queen::ctl::testing {

/// Runs a command line against the server.
inline Outcome at(const ScriptedServer& server, std::vector<std::string> words,
                  const std::string& input = {}) {
    words.insert(words.end(), {"--url", server.url()});
    return command_line(words, input);
}

} // namespace queen::ctl::testing
