#include "app/embedded/postgres_settings.hpp"

#include "base/text/text_input.hpp"
#include "settings/units.hpp"

#include <Poco/RegularExpression.h>

#include <algorithm>
#include <vector>

namespace queen::app {

namespace {

using settings::kMiB;

std::string megabytes(std::uint64_t bytes) {
    return std::to_string(bytes / kMiB) + "MB";
}

} // namespace

std::uint64_t shared_buffers(std::uint64_t memory) {
    // An eighth: the broker and the page cache want the rest. Segments are read once and soon.
    return std::clamp<std::uint64_t>(memory / 8, 64 * kMiB, 4'096 * kMiB);
}

std::int64_t shared_buffers_in(const std::string& configuration) {
    static const Poco::RegularExpression kBuffers("^shared_buffers = '([0-9]{1,9})MB'",
                                                  Poco::RegularExpression::RE_MULTILINE);
    std::vector<std::string> groups;
    return kBuffers.split(configuration, groups) == 2 ? std::stoll(groups[1]) * kMiB : 0;
}

std::string postgres_configuration(int max_connections, bool durable, std::uint64_t memory,
                                   const std::map<std::string, std::string>& extra) {
    std::map<std::string, std::string> settings{
        {"max_connections", std::to_string(max_connections)},
        {"shared_buffers", megabytes(shared_buffers(memory))},
        {"effective_cache_size", megabytes(std::max<std::uint64_t>(memory / 2, 128 * kMiB))},
        // Checkpoints by time, not by the rate of pushes, so that full-page images stay rare.
        {"checkpoint_timeout", "15min"},
        {"wal_buffers", "16MB"},
        // Statements are short: compiling a plan costs more than it ever saves.
        {"jit", "off"},
        {"random_page_cost", "1.1"},
        // Cursor, lease and partition rows are rewritten all the time; segments come and go.
        {"autovacuum_naptime", "10s"},
        {"autovacuum_vacuum_cost_limit", "2000"},
        {"autovacuum_vacuum_scale_factor", "0.05"},
        {"unix_socket_permissions", "0700"},
        {"timezone", "UTC"},
        {"log_timezone", "UTC"},
        {"log_line_prefix", "%m [%p] "},
        {"log_checkpoints", "off"},
        // A statement's text may hold what a tenant sent.
        {"log_min_error_statement", "panic"},
    };
    if (!durable) {
        // A commit still reaches the kernel, so it survives kill -9, though not a power cut.
        settings["fsync"] = "off";
        settings["full_page_writes"] = "off";
    }
    for (const auto& [name, value] : extra) {
        settings[name] = value;
    }
    std::string text = "# The broker rewrites this file at startup. Put overrides in local.conf.\n";
    text += "include_if_exists 'volume.conf'\n"; // max_wal_size; see Volume
    for (const auto& [name, value] : settings) {
        text += name + " = '";
        for (const char c : value) {
            text += c == '\'' ? "''" : std::string(1, c);
        }
        text += "'\n";
    }
    return text;
}

Result<void> check_local_settings(const std::string& cluster) {
    static const Poco::RegularExpression kPort("^[ \\t]*port[ \\t=]+(?![ \\t=]|'?5432\\b)",
                                               Poco::RegularExpression::RE_MULTILINE |
                                                   Poco::RegularExpression::RE_CASELESS);
    const std::string path = cluster + "/local.conf";
    Poco::RegularExpression::Match match{};
    if (kPort.match(read_input(path, std::size_t{1} << 20).value_or(""), match) > 0) {
        return fail(Errc::invalid_argument,
                    path +
                        " sets port, but the embedded PostgreSQL listens only on its private "
                        "socket; remove that line, or use database.url with a server of your own");
    }
    return {};
}

} // namespace queen::app
