#include "cli/operations/pg_tools.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text_input.hpp"

#include <libpq-fe.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <iomanip>
#include <sstream>

namespace queen::ctl {
namespace {

constexpr std::string_view kOwnDescriptors = "/proc/self/fd/";

/// The directory through which a child process can open this process's memory files.
std::string shared_descriptors() {
    return formatted("/proc/{}/fd/", getpid());
}

/// Whether a server accepts the SQL of a client that is at least as new. The clients of 17 and
/// later send SET transaction_timeout, which earlier servers reject. Later pairs are unknown.
bool accepts_client(int server, int client) {
    return client == server || (server == 15 && client == 16) || (server == 17 && client == 18);
}

/// The oldest pg_restore that reads an archive, from the format version in its header.
int oldest_reader(const std::string& archive) {
    std::array<char, 7> header{}; // "PGDMP", major, minor
    std::ifstream(archive, std::ios::binary).read(header.data(), header.size());
    return header[6] >= 16 ? 17 : header[6] == 15 ? 16 : 0;
}

Result<app::Command> tool_command(const std::string& name, const Database& database,
                                  int oldest = 0) {
    oldest = std::max(oldest, database.major());
    const char* path = std::getenv("PATH");
    const std::string directories = formatted(
        "{}/{}/bin:{}", app::EmbeddedPostgres::Options().server_root, oldest, path ? path : "");
    return find_tool(name, database.major(), oldest, directories)
        .and_then([&](const std::string& program) {
            return connecting_command(program, database.conninfo);
        });
}

Result<void> run_tool(app::Command command, const std::function<void()>& every_second) {
    const Descriptor output(memfd_create("output", MFD_CLOEXEC));
    command.output = output.get();
    command.death_signal = SIGTERM;
    auto process =
        app::spawn(command).and_then([](pid_t pid) { return app::Process::open(pid, true); });
    if (!process) {
        return fail(process.error());
    }
    while (!process->wait(std::chrono::seconds(1))) {
        every_second();
    }
    if (process->status() == 0) {
        return {};
    }
    lseek(output.get(), 0, SEEK_SET);
    std::string reason = read_chunk(output.get()).value_or("");
    reason.erase(reason.find_last_not_of('\n') + 1);
    std::ranges::replace(reason, '\n', ' ');
    return fail(Errc::store_failed, reason.empty()
                                        ? command.arguments.front() + " ended with " +
                                              app::describe_status(process->status().value_or(0))
                                        : reason);
}

/// Writes the archive's table of contents without CREATE SCHEMA. pg_restore --schema would also
/// skip the schema's comment, which records its version.
Result<void> list_without_schema(const std::string& pg_restore, const std::string& archive,
                                 const std::string& list_file) {
    const auto listed = app::run({.arguments = {pg_restore, "--list", archive}});
    if (!listed || !listed->succeeded()) {
        return fail(Errc::store_failed, listed ? listed->output : listed.error().message);
    }
    std::istringstream entries(listed->output);
    std::ofstream list(list_file);
    for (std::string entry; std::getline(entries, entry);) {
        if (!entry.contains(" SCHEMA - queen ")) {
            list << entry << '\n';
        }
    }
    if (!list.flush()) {
        return fail(app::system_error("cannot write", list_file, errno));
    }
    return {};
}

} // namespace

Result<std::string> find_tool(const std::string& name, int server, int oldest,
                              const std::string& search_path) {
    const std::string wanted = std::to_string(oldest);
    if (!accepts_client(server, oldest)) {
        return fail(Errc::unsupported,
                    formatted("the backup was written by pg_dump {} or later and needs a server of "
                              "that version, but this one runs PostgreSQL {}",
                              wanted, server));
    }
    std::string newer, unusable;
    std::istringstream directories(search_path);
    for (std::string directory; std::getline(directories, directory, ':');) {
        std::string program = directory + "/" + name;
        if (access(program.c_str(), X_OK) != 0) {
            continue;
        }
        const auto printed = app::run({.arguments = {program, "--version"}});
        std::istringstream words(printed ? printed->output : ""); // pg_dump (PostgreSQL) 15.4
        std::string skipped;
        int version = 0;
        words >> skipped >> skipped >> version;
        if (version == oldest) {
            return program;
        }
        if (version > oldest && accepts_client(server, version)) {
            newer = newer.empty() ? program : newer;
        } else if (version > 0) {
            unusable = formatted(" ({} is version {})", program, version);
        }
    }
    if (!newer.empty()) {
        return newer;
    }
    return fail(Errc::not_found, "cannot find " + name + " for PostgreSQL " + wanted + unusable +
                                     "; install postgresql-client-" + wanted +
                                     " or add its directory to PATH");
}

Result<app::Command> connecting_command(const std::string& program, const std::string& conninfo) {
    const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> options(
        PQconninfoParse(conninfo.c_str(), nullptr), PQconninfoFree);
    if (!options) {
        return fail(Errc::invalid_argument, "the database URL is invalid");
    }
    auto environment = settings::process_environment();
    std::ostringstream keywords;
    for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
        if (option->val == nullptr) {
            continue;
        }
        const std::string keyword = option->keyword;
        std::string value = option->val;
        if (keyword == "password") {
            environment["PGPASSWORD"] = value;
            continue;
        }
        if (*option->dispchar == '*') {
            return fail(Errc::unsupported, keyword + " would be visible in the process list; move "
                                                     "it to a libpq connection service file");
        }
        if (value.starts_with(kOwnDescriptors)) { // from PG_SSL_ROOT_CERT
            value.replace(0, kOwnDescriptors.size(), shared_descriptors());
        }
        keywords << keyword << '=' << std::quoted(value, '\'') << ' ';
    }
    app::Command command{.arguments = {program, "--no-password", "--dbname=" + keywords.str()}};
    for (const auto& [name, value] : environment) { // libpq must see what it sees in this process
        if (name.starts_with("PG") || name.starts_with("KRB5") || name == "HOME") {
            command.environment.push_back(name + "=" + value);
        }
    }
    return command;
}

Result<void> dump_schema(const Database& database, const std::string& archive,
                         const Progress& progress) {
    auto command = tool_command("pg_dump", database);
    if (!command) {
        return fail(command.error());
    }
    // Segments are compressed already. The fastest level is enough to undo COPY's hex encoding.
    command->arguments.insert(command->arguments.end(),
                              {"--schema=queen", "--format=custom", "--compress=1",
                               "--no-publications", "--file=" + archive});
    return run_tool(std::move(*command), [&] {
        std::error_code missing;
        const auto size = std::filesystem::file_size(archive, missing);
        progress(missing ? 0 : size);
    });
}

Result<void> restore_schema(const Database& database, const std::string& archive,
                            bool create_schema, const Progress& progress) {
    auto command = tool_command("pg_restore", database, oldest_reader(archive));
    const auto input = open_input(archive);
    if (const Error* error = first_error(command, input)) {
        return fail(*error);
    }
    auto& arguments = command->arguments;
    arguments.insert(arguments.end(),
                     {"--single-transaction", "--no-owner", "--no-privileges", "--no-tablespaces"});
    const Descriptor list(memfd_create("contents", MFD_CLOEXEC));
    if (!create_schema) {
        const std::string list_file = shared_descriptors() + std::to_string(list.get());
        if (auto listed = list_without_schema(arguments.front(), archive, list_file); !listed) {
            return listed;
        }
        arguments.push_back("--use-list=" + list_file);
    }
    command->input = input->get(); // the shared file offset shows how far the child has read
    return run_tool(std::move(*command), [&] {
        progress(static_cast<std::uintmax_t>(lseek(input->get(), 0, SEEK_CUR)));
    });
}

} // namespace queen::ctl
