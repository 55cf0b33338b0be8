#include "pluginhost/isolation/inspection.hpp"

#include "pluginhost/isolation/supervisor.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>

#include <filesystem>

namespace queen::pluginhost::isolation {

Result<Descriptor> sealed_copy(int file, const std::string& path) {
    constexpr std::size_t kMaxNameBytes = 200;
    constexpr std::size_t kChunkBytes = std::size_t{1} << 30U;
    const std::string name = std::filesystem::path(path).filename().string();
    Descriptor copy(
        ::memfd_create(name.substr(0, kMaxNameBytes).c_str(), MFD_CLOEXEC | MFD_ALLOW_SEALING));
    off_t offset = 0;
    ssize_t sent = copy ? 1 : -1;
    while (sent > 0) {
        sent = ::sendfile(copy.get(), file, &offset, kChunkBytes);
    }
    if (sent < 0 ||
        ::fcntl(copy.get(), F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK) != 0) {
        return fail(Errc::unsupported, path + " cannot be copied: " + std::strerror(errno));
    }
    return copy;
}

Result<std::vector<OptionSpec>> read_options(int library, const std::string& path) {
    std::string greeting;
    Writer(greeting).message(Kind::describe, path);
    std::vector<OptionSpec> options;
    std::string last_output;
    const auto refusal =
        Supervisor({.name = path,
                    .library = library,
                    .greeting = std::move(greeting),
                    .log = [&](queen_log_level, std::string_view text) { last_output = text; },
                    .on_start = [&](Reader& reply) { options = reply.get<decltype(options)>(); }})
            .start();
    if (!refusal) {
        return options;
    }
    if (refusal->is_its_own) {
        return fail(Errc::corrupt, refusal->text);
    }
    return fail(Errc::corrupt,
                path + " " + refusal->text +
                    (last_output.empty() ? "" : "; its last output: " + last_output));
}

} // namespace queen::pluginhost::isolation
