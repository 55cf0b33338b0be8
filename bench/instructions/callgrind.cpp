#include "instructions/callgrind.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "command_line.hpp"
#include "pause.hpp"

#include <Poco/Net/StreamSocket.h>

#include <fstream>

namespace queen::bench {
namespace {

namespace fs = std::filesystem;

constexpr const char* kValgrind = "/usr/bin/valgrind";
constexpr std::chrono::milliseconds kPollInterval{5}, kDumpTime{20'000};
constexpr std::string_view kTotals = "totals: ";

std::string shell_word(std::string_view text) {
    std::string word = "'";
    for (const char byte : text) {
        word += byte == '\'' ? std::string("'\\''") : std::string(1, byte);
    }
    return word + "'";
}

/// nullopt while callgrind is still writing the file.
std::optional<std::int64_t> total_of(const fs::path& dump) {
    std::ifstream in(dump);
    for (std::string line; std::getline(in, line) && !in.eof();) {
        if (line.starts_with(kTotals)) {
            return parse_int(std::string_view(line).substr(kTotals.size()));
        }
    }
    return std::nullopt;
}

} // namespace

Callgrind::Callgrind() : output_(fs::path(directory_.path()) / "output") {
    if (!fs::exists(kValgrind)) {
        throw std::runtime_error("counting instructions needs the package valgrind");
    }
    fs::create_directory(output_);
    fs::permissions(output_, fs::perms::all);
}

/// A process writes its counts to a new file whenever it calls the function `trigger`, which
/// it does not count. Commands through vgdb would be simpler, but do not reach a sleeping backend.
void Callgrind::wrap(const std::string& program, std::string_view trigger,
                     const fs::path& wrapper) const {
    fs::create_directories(wrapper.parent_path());
    save(wrapper,
         formatted(
             "#!/bin/sh\nexec {0} --tool=callgrind --quiet --vgdb=no --dump-before={1} "
             "--toggle-collect={1} --collect-atstart=yes --callgrind-out-file={2} {3} \"$@\"\n",
             kValgrind, shell_word(trigger), shell_word((output_ / "%p").string()),
             shell_word(program)));
    fs::permissions(wrapper,
                    fs::perms::owner_exec | fs::perms::others_read | fs::perms::others_exec,
                    fs::perm_options::add);
}

std::string Callgrind::wrap_broker(const std::string& queend) const {
    const auto wrapper = fs::path(directory_.path()) / "queend";
    wrap(queend, "accept4*", wrapper);
    return wrapper;
}

std::string Callgrind::wrap_postgres() const {
    const auto server =
        require(app::find_server(app::EmbeddedPostgres::Options().server_root, std::nullopt));
    const auto root = fs::path(directory_.path()) / "postgresql";
    const auto bin = root / std::to_string(server.major) / "bin";
    wrap(server.bin + "/postgres", "ProcessLogMemoryContextInterrupt", bin / "postgres");
    fs::create_symlink(server.bin + "/initdb", bin / "initdb");
    for (const fs::path& folder : {root, bin.parent_path(), bin}) { // whatever the umask is
        fs::permissions(folder, fs::perms::others_exec, fs::perm_options::add);
    }
    return root;
}

std::int64_t Callgrind::count_broker(pid_t broker, std::uint16_t port,
                                     const fs::path& profile) const {
    const std::int64_t earlier = collect(broker, {}, false);
    const Poco::Net::StreamSocket connection(Poco::Net::SocketAddress("127.0.0.1", port));
    return earlier + collect(broker, profile, true);
}

std::int64_t Callgrind::count_backend(pid_t backend, test::SqlSession& sql,
                                      const fs::path& profile) const {
    const std::int64_t earlier = collect(backend, {}, false);
    sql.script(formatted("select pg_log_backend_memory_contexts({})", backend));
    return earlier + collect(backend, profile, true);
}

/// Sums and deletes the finished files of a process. With `waits`, there must be one.
std::int64_t Callgrind::collect(pid_t process, const fs::path& profile, bool waits) const {
    const SteadyTime deadline = SystemClock::instance().now() + kDumpTime;
    std::int64_t sum = 0, largest = -1;
    do {
        if (SystemClock::instance().now() > deadline) {
            throw std::runtime_error(formatted("callgrind has no counts for process {}", process));
        }
        pause(kPollInterval);
        for (const auto& entry : fs::directory_iterator(output_)) {
            const fs::path& dump = entry.path();
            const auto total = dump.stem() == std::to_string(process) && dump.has_extension()
                                   ? total_of(dump)
                                   : std::nullopt;
            if (!total) {
                continue;
            }
            if (*total > largest && !profile.empty()) {
                fs::copy_file(dump, profile, fs::copy_options::overwrite_existing);
            }
            largest = std::max(largest, *total);
            sum += *total;
            fs::remove(dump);
        }
    } while (waits && largest < 0);
    return sum;
}

} // namespace queen::bench
