#include "app/embedded/postgres_log.hpp"

#include "app/embedded/child_process.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string_view>
#include <system_error>

namespace queen::app {

namespace fs = std::filesystem;

namespace {

/// What follows `mark` in `line`; empty without it.
std::string_view after(std::string_view line, std::string_view mark) {
    const std::size_t at = line.find(mark);
    return at != std::string_view::npos ? line.substr(at + mark.size()) : std::string_view();
}

} // namespace

std::string telling_line(const std::string& text) {
    std::istringstream lines(text);
    std::string line;
    std::string found;
    std::string logged;
    while (std::getline(lines, line) && !found.contains("No space left")) {
        if (const auto said = after(line, "LOG:  "); !said.empty()) {
            logged = said;
        }
        for (const std::string_view mark :
             {"PANIC:  ", "FATAL:  ", "initdb: error: ", "postgres: "}) {
            if (const auto said = after(line, mark); !said.empty()) {
                found = said;
            }
        }
    }
    if (found.ends_with("contains errors") && !logged.empty()) {
        found += ": " + logged;
    }
    return found;
}

std::uintmax_t PostgresLog::size() const {
    std::error_code missing;
    const auto size = fs::file_size(path_, missing);
    return missing ? 0 : size;
}

std::string PostgresLog::reason(std::uintmax_t from) const {
    std::ifstream file(path_, std::ios::binary);
    file.seekg(static_cast<std::streamoff>(from));
    std::ostringstream text;
    text << file.rdbuf();
    return telling_line(text.str());
}

/// The server holds the file open, so it is copied and cut, not renamed; what is written between
/// the two is lost.
void PostgresLog::trim(std::uintmax_t limit) const {
    const std::uintmax_t bytes = size();
    if (bytes <= limit) {
        return;
    }
    std::string tail(limit, '\0');
    std::ifstream file(path_, std::ios::binary);
    file.seekg(static_cast<std::streamoff>(bytes - limit));
    file.read(tail.data(), std::ssize(tail));
    std::error_code ignored;
    fs::resize_file(path_, 0, ignored); // first, because the disk may have no room for a copy
    const UniqueFd copy(
        open((path_ + ".1").c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600));
    [[maybe_unused]] const ssize_t written =
        write(copy.get(), tail.data(), static_cast<std::size_t>(file.gcount()));
}

} // namespace queen::app
