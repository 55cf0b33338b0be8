// queenctl/terminal.hpp - what a command may touch outside itself, so that tests can stand in.
#pragma once
#include "base/clock.hpp"
#include "settings/settings.hpp"

#include <chrono>
#include <functional>
#include <iosfwd>

namespace queen::ctl {

struct Terminal {
    int in; ///< file descriptor of standard input
    std::ostream& out;
    std::ostream& err;
    bool out_is_terminal = false;
    bool err_is_terminal = false;
    const Clock& clock;
    std::function<void(std::chrono::milliseconds)> pause; ///< between two tries or looks
    settings::Environment environment;
    std::size_t columns = 0; ///< the width of `out`, or 0 if it is not a terminal
};

/// What queenctl's end means to a script.
enum class Exit : int {
    ok = 0,
    failed = 1,       ///< the broker refused, or some messages failed
    usage = 2,        ///< the command line, or a file it names, cannot be used
    unreachable = 3,  ///< no broker answered
    empty = 4,        ///< pop: nothing to deliver
    interrupted = 130 ///< push: a signal ended the input
};

} // namespace queen::ctl
