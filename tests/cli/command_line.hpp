#pragma once
#include "base/descriptor.hpp"
#include "cli/queenctl.hpp"
#include "support/manual_clock.hpp"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <chrono>
#include <sstream>
#include <string>
#include <vector>

namespace queen::ctl {

inline void PrintTo(Exit exit, std::ostream* out) {
    *out << "exit " << static_cast<int>(exit);
}

namespace testing {

/// What a command line did.
struct Outcome {
    Exit exit = Exit::ok;
    std::string out, err;
    std::vector<std::chrono::milliseconds> pauses;
};

/// Runs a command line in this process. Pauses are noted, not waited for; each moves the clock.
inline Outcome command_line_from(const std::vector<std::string>& words, const Descriptor& in,
                                 const settings::Environment& env = {{"HOME", "/home/ada"}},
                                 bool out_is_terminal = false) {
    Outcome outcome;
    std::ostringstream out, err;
    queen::test::ManualClock clock;
    Terminal terminal{in.get(),
                      out,
                      err,
                      out_is_terminal,
                      false,
                      clock,
                      [&](std::chrono::milliseconds time) {
                          outcome.pauses.push_back(time);
                          clock.advance(time);
                      },
                      env};
    outcome.exit = run(words, terminal);
    outcome.out = out.str();
    outcome.err = err.str();
    return outcome;
}

inline Outcome command_line(const std::vector<std::string>& words, const std::string& input = {},
                            const settings::Environment& env = {{"HOME", "/home/ada"}},
                            bool out_is_terminal = false) {
    const Descriptor in(::memfd_create("input", MFD_CLOEXEC));
    EXPECT_EQ(::pwrite(in.get(), input.data(), input.size(), 0), std::ssize(input));
    return command_line_from(words, in, env, out_is_terminal);
}

} // namespace testing
} // namespace queen::ctl
