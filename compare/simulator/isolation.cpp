#include "base/descriptor.hpp"
#include "base/text/formatted.hpp"
#include "check.hpp"
#include "pluginhost/isolation/process.hpp"
#include "runner.hpp"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <sstream>

namespace queen::conformance {
namespace {

constexpr unsigned kTimeoutSeconds = 120;
/// The child's last line. Without it, a plugin that calls exit(0) would pass.
constexpr std::string_view kFinished = "finished";

int report_pipe = -1; ///< set in the child only

void send(std::string_view line) {
    ::dprintf(report_pipe, "%.*s\n", static_cast<int>(line.size()), line.data());
}

[[noreturn]] void run_child(const Check& check, int pipe) noexcept {
    report_pipe = pipe;
    ::dup2(STDERR_FILENO, STDOUT_FILENO); // keeps the plugin's own output out of the report
    ::alarm(kTimeoutSeconds);
    try {
        check.run();
    } catch (const std::exception& error) {
        send(error.what());
    }
    send(kFinished);
    std::fflush(stdout);
    ::_exit(0);
}

std::vector<std::string> read_distinct_lines(int pipe) {
    std::stringstream text;
    std::array<char, 4096> buffer{};
    while (const auto size = TEMP_FAILURE_RETRY(::read(pipe, buffer.data(), buffer.size()))) {
        if (size < 0) {
            break;
        }
        text.write(buffer.data(), size);
    }
    std::vector<std::string> lines;
    for (std::string line; std::getline(text, line);) {
        if (!line.empty() && !std::ranges::contains(lines, line)) {
            lines.push_back(line);
        }
    }
    return lines;
}

std::string describe_exit(int status) {
    if (!WIFSIGNALED(status)) {
        return "the process exited with status " + std::to_string(WEXITSTATUS(status));
    }
    return WTERMSIG(status) == SIGALRM ? formatted("timed out after {} s", kTimeoutSeconds)
                                       : "crashed: " + std::string(::strsignal(WTERMSIG(status)));
}

} // namespace

void report_failure(std::string_view message, std::string_view file, int line) {
    file.remove_prefix(file.rfind('/') + 1);
    send(formatted("{} ({}:{})", message, file, line));
}

Result<std::vector<std::string>> run_isolated(const Check& check) {
    const auto cannot_start = [] {
        return fail(Errc::internal, "cannot start a check: " + std::string(std::strerror(errno)));
    };
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
        return cannot_start();
    }
    const Descriptor reader(ends[0]);
    const auto record = pluginhost::isolation::map_call_record(-1);
    std::fflush(stdout);
    const pid_t child = ::fork();
    if (child == 0) {
        pluginhost::record_calls_in(*record);
        run_child(check, ends[1]);
    }
    ::close(ends[1]);
    if (child < 0) {
        return cannot_start();
    }
    auto failures = read_distinct_lines(reader.get());
    int status = 0;
    TEMP_FAILURE_RETRY(::waitpid(child, &status, 0));
    if (std::erase(failures, kFinished) == 0 || status != 0) {
        failures.push_back(describe_exit(status) + record->place());
    }
    return failures;
}

} // namespace queen::conformance
