#pragma once
#include "cli/terminal.hpp"

#include <ostream>
#include <string>

namespace queen::ctl {

/// Rewrites one line on a terminal. A log gets a line every ten seconds instead.
class ProgressLine {
public:
    explicit ProgressLine(Terminal& terminal) : terminal_(terminal) {}
    ~ProgressLine() {
        if (terminal_.err_is_terminal) {
            terminal_.err << kErase << std::flush;
        }
    }
    void show(const std::string& text) {
        if (terminal_.err_is_terminal) {
            terminal_.err << kErase << text << std::flush;
        } else if (++updates_ % 10 == 0) {
            terminal_.err << text << std::endl;
        }
    }

private:
    static constexpr const char* kErase = "\r\x1b[K";
    Terminal& terminal_;
    int updates_ = 0;
};

} // namespace queen::ctl
