#include "base/assert.hpp"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>

namespace queen {

// Straight to stderr: the logger may be what is broken, or not there yet.
void assertion_failed(const char* condition, const char* text, const char* file, int line) {
    alarm(5); // ends the process even if stderr is a pipe that nobody reads
    std::fprintf(stderr, "%s:%d: assertion failed: %s: %s\n", file, line, condition, text);
    std::fflush(stderr);
    std::abort();
}

} // namespace queen
