#include "pluginhost/library.hpp"

#include "base/descriptor.hpp"
#include "base/text/formatted.hpp"
#include "model/hash.hpp"
#include "pluginhost/crash_report.hpp"
#include "pluginhost/isolation/child.hpp"
#include "pluginhost/isolation/inspection.hpp"
#include "pluginhost/plugin_call.hpp"

#include <boost/dll/shared_library.hpp>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <exception>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <sstream>
#include <string_view>
#include <utility>

namespace queen::pluginhost {
namespace {

/// Every library that was ever loaded. It is never destroyed, for the reasons in library.hpp.
struct Mapped {
    std::mutex mutex;
    std::map<FileVersion, boost::dll::shared_library> libraries;
};
Mapped& mapped() {
    static auto* all = new Mapped;
    return *all;
}

std::unexpected<Error> refuse(Errc code, const std::string& path, const std::string& why) {
    return fail(code, path + " " + why);
}

/// Copies an open file into memory that nothing can change.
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

Result<Stamp> compatible_stamp(int file, const std::string& path, const HostBuild& host) {
    const auto stamp = read_stamp(file);
    const auto judged = stamp.and_then([&host](const Stamp& read) { return judge(read, host); });
    return judged ? stamp : refuse(judged.error().code, path, judged.error().message);
}

Result<FileVersion> version_of(int file, const std::string& path) {
    struct stat status{};
    if (::fstat(file, &status) != 0) {
        return refuse(Errc::unsupported, path,
                      std::string("cannot be read: ") + std::strerror(errno));
    }
    return FileVersion{status.st_dev, status.st_ino, status.st_size, status.st_mtim.tv_sec,
                       status.st_mtim.tv_nsec};
}

/// Extracts the dynamic loader's message from Boost's error text, and replaces the /proc/self/fd
/// name with the library's path.
std::string loader_text(std::string text, const std::string& by_descriptor,
                        const std::string& path) {
    constexpr std::string_view before = "dlerror system message: ";
    if (const std::size_t at = text.find(before); at != std::string::npos) {
        text.erase(0, at + before.size());
        text.resize(std::min(text.size(), text.rfind("): "))); // drops a meaningless errno text
    }
    for (std::size_t at = text.find(by_descriptor); at != std::string::npos;
         at = text.find(by_descriptor, at + path.size())) {
        text.replace(at, by_descriptor.size(), path);
    }
    return text;
}

/// Loads the open file unless it is already loaded, and returns its entry point.
Result<const void*> map_entry(const std::string& path, Descriptor& file,
                              const FileVersion& version) {
    Mapped& all = mapped();
    const std::lock_guard lock(all.mutex);
    auto found = all.libraries.find(version);
    const bool is_new = found == all.libraries.end();
    if (is_new) {
        const std::string by_descriptor = "/proc/self/fd/" + std::to_string(file.get());
        try {
            boost::dll::shared_library library(boost::filesystem::path(by_descriptor),
                                               boost::dll::load_mode::rtld_now |
                                                   boost::dll::load_mode::rtld_local);
            found = all.libraries.emplace(version, std::move(library)).first;
            file.release();
        } catch (const std::exception& e) {
            return refuse(Errc::corrupt, path,
                          "cannot be loaded: " + loader_text(e.what(), by_descriptor, path));
        }
    }
    const boost::dll::shared_library& library = found->second;
    if (!library.has(QUEEN_ENTRY_SYMBOL)) {
        return refuse(Errc::corrupt, path,
                      "has ABI metadata but does not export the symbol " QUEEN_ENTRY_SYMBOL);
    }
    const void* entry = &library.get<const queen_plugin_entry>(QUEEN_ENTRY_SYMBOL);
    if (is_new) {
        note_loaded_library(path, entry);
    }
    return entry;
}

/// Whether a size-prefixed struct of `size` bytes is long enough to contain the field.
template <class Struct, class Field>
bool has_field(std::uint32_t size, Field Struct::* field) {
    const Struct probe{};
    const auto* end = reinterpret_cast<const char*>(&(probe.*field)) + sizeof(Field);
    return size >= static_cast<std::size_t>(end - reinterpret_cast<const char*>(&probe));
}

bool is_isolated_by_default(const Stamp& stamp) {
    constexpr auto kTrusted = std::to_array<std::string_view>({QUEEN_TRUSTED_SOURCES});
    return stamp.kind == QUEEN_CANDIDATES && !std::ranges::contains(kTrusted, stamp.plugin_id);
}

std::string identity_of(int file, const std::string& path, const Stamp& stamp) {
    if (stamp.plugin_id == "queen." + std::filesystem::path(path).stem().string()) {
        return stamp.plugin_id;
    }
    std::ostringstream bytes;
    bytes << std::ifstream("/proc/self/fd/" + std::to_string(file), std::ios::binary).rdbuf();
    return digest_of({{std::move(bytes).str()}});
}

/// Validates the function table for the library's kind.
Result<void> check_table(const Library& library) {
    const auto valid = [](const auto&) {};
    if (library.kind() == QUEEN_MESH) {
        return read_mesh_table(library.table()).transform(valid);
    }
    if (library.kind() == QUEEN_TIMERS) {
        return read_timers_table(library.table()).transform(valid);
    }
    return read_candidates_table(library.table()).transform(valid);
}

} // namespace

Result<std::string> find_library(const std::vector<std::string>& folders, const std::string& path) {
    if (path.empty()) {
        return fail(Errc::not_found, "has no path");
    }
    if (path.front() == '/') {
        return path;
    }
    std::string looked;
    for (const std::string& folder : folders) {
        std::string candidate = folder + "/" + path;
        struct stat status{};
        if (::stat(candidate.c_str(), &status) == 0) {
            return candidate;
        }
        looked += (looked.empty() ? "" : ", ") + folder;
    }
    return fail(Errc::not_found, path + " was not found in plugin_folders (" + looked + ")");
}

Result<std::shared_ptr<const Library>> Library::open(const std::string& path, const HostBuild& host,
                                                     std::optional<bool> isolate) {
    // O_NONBLOCK keeps startup from hanging if the path is a named pipe.
    Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    if (file.get() < 0) {
        const int error = errno;
        return refuse(error == ENOENT ? Errc::not_found : Errc::unsupported, path,
                      std::string("cannot be opened: ") + std::strerror(error));
    }
    // The first check keeps the broker from copying a huge file that is not a plugin.
    const auto version = compatible_stamp(file.get(), path, host).and_then([&](const Stamp&) {
        return version_of(file.get(), path);
    });
    if (!version) {
        return fail(version.error());
    }
    return sealed_copy(file.get(), path).and_then([&](Descriptor copy) {
        return open_copy(std::move(copy), *version, path, host, isolate);
    });
}

Result<std::shared_ptr<const Library>> Library::load(Descriptor copy, const std::string& path) {
    return open_copy(std::move(copy), {}, path, this_build(), false);
}

Result<std::shared_ptr<const Library>>
Library::open_copy(Descriptor copy, const FileVersion& version, const std::string& path,
                   const HostBuild& host, std::optional<bool> isolate) {
    const auto stamp = compatible_stamp(copy.get(), path, host);
    if (!stamp) {
        return fail(stamp.error());
    }
    if (isolate == true && stamp->kind != QUEEN_CANDIDATES) {
        return refuse(Errc::unsupported, path,
                      "is not a candidate source, so it cannot be isolated");
    }
    std::shared_ptr<Library> library(new Library);
    library->path_ = path;
    library->identity_ = identity_of(copy.get(), path, *stamp);
    library->stamp_ = *stamp;
    library->version_ = version;
    const bool isolates =
        isolation::is_enabled() && isolate.value_or(is_isolated_by_default(*stamp));
    if (const auto read =
            isolates ? library->examine_in_child(std::move(copy)) : library->map(copy);
        !read) {
        return fail(read.error());
    }
    return library;
}

Result<void> Library::map(Descriptor& file) {
    const PluginCall loading(stamp_.plugin_id, "load");
    const auto symbol = map_entry(path_, file, version_);
    if (!symbol) {
        return fail(symbol.error());
    }
    if (const auto read = read_entry(*symbol); !read) {
        return refuse(read.error().code, path_, read.error().message);
    }
    return {};
}

Result<void> Library::examine_in_child(Descriptor copy) {
    copy_ = std::move(copy);
    return isolation::read_options(copy_.get(), path_)
        .transform([this](std::vector<OptionSpec> table) { options_ = std::move(table); });
}

Result<void> Library::read_entry(const void* symbol) {
    std::uint32_t size = 0;
    std::memcpy(&size, symbol, sizeof size); // read only the first field; the rest may be missing
    if (!has_field(size, &queen_plugin_entry::table)) {
        return fail(Errc::corrupt, formatted("has an entry of {} bytes, this broker needs {}", size,
                                             sizeof(queen_plugin_entry)));
    }
    const auto& entry = *static_cast<const queen_plugin_entry*>(symbol);
    if (entry.table == nullptr) {
        return fail(Errc::corrupt, "has an entry without a function table");
    }
    auto table = read_option_table(entry.options, entry.option_count);
    if (!table) {
        return fail(table.error());
    }
    options_ = std::move(*table);
    table_ = entry.table;
    return check_table(*this);
}

namespace {

template <class Table>
struct TableRule {
    const char* kind;
    const char* last;  ///< name of the last required function
    std::size_t bytes; ///< table size up to and including that function
    std::vector<std::pair<const char*, bool (*)(const Table&)>> required;
};

/// Copies a function table. A table from an older ABI minor version is padded with nullptr, and one
/// from a newer version is truncated.
template <class Table>
Result<Table> read_table(const void* factory, const TableRule<Table>& rule) {
    std::uint32_t size = 0;
    std::memcpy(&size, factory, sizeof size);
    if (size < rule.bytes) {
        return fail(Errc::corrupt, formatted("has a {} table of {} bytes, which ends before {}",
                                             rule.kind, size, rule.last));
    }
    Table table{};
    // Copy only whole pointers, in case `size` ends in the middle of a field.
    const std::size_t known = std::min<std::size_t>(size, sizeof table);
    std::memcpy(&table, factory, known - known % sizeof(void*));
    for (const auto& [name, present] : rule.required) {
        if (!present(table)) {
            return fail(Errc::corrupt,
                        std::string("has a ") + rule.kind + " table without " + name);
        }
    }
    return table;
}

} // namespace

#define QUEEN_REQUIRED(TABLE, NAME)                                                                \
    {#NAME, [](const TABLE& table) { return table.NAME != nullptr; }}
#define QUEEN_UP_TO(TABLE, NAME) #NAME, offsetof(TABLE, NAME) + sizeof(TABLE::NAME)

Result<queen_candidates> read_candidates_table(const void* factory) {
    static const TableRule<queen_candidates> rule{
        QUEEN_CANDIDATES,
        QUEEN_UP_TO(queen_candidates, settle),
        {QUEEN_REQUIRED(queen_candidates, create), QUEEN_REQUIRED(queen_candidates, destroy),
         QUEEN_REQUIRED(queen_candidates, peek), QUEEN_REQUIRED(queen_candidates, take),
         QUEEN_REQUIRED(queen_candidates, settle)}};
    return read_table(factory, rule);
}

Result<queen_mesh> read_mesh_table(const void* factory) {
    static const TableRule<queen_mesh> rule{
        QUEEN_MESH,
        QUEEN_UP_TO(queen_mesh, publish),
        {QUEEN_REQUIRED(queen_mesh, create), QUEEN_REQUIRED(queen_mesh, destroy),
         QUEEN_REQUIRED(queen_mesh, start), QUEEN_REQUIRED(queen_mesh, stop),
         QUEEN_REQUIRED(queen_mesh, listened), QUEEN_REQUIRED(queen_mesh, publish)}};
    return read_table(factory, rule);
}

Result<queen_timers> read_timers_table(const void* factory) {
    static const TableRule<queen_timers> rule{
        QUEEN_TIMERS,
        QUEEN_UP_TO(queen_timers, tick),
        {QUEEN_REQUIRED(queen_timers, create), QUEEN_REQUIRED(queen_timers, destroy),
         QUEEN_REQUIRED(queen_timers, stop), QUEEN_REQUIRED(queen_timers, scheduled),
         QUEEN_REQUIRED(queen_timers, answered), QUEEN_REQUIRED(queen_timers, tick)}};
    return read_table(factory, rule);
}

#undef QUEEN_REQUIRED
#undef QUEEN_UP_TO

Inspection inspect(const std::string& path, std::optional<bool> isolate) {
    Inspection found;
    found.path = path;
    {
        const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
        if (file.get() >= 0) {
            if (auto stamp = read_stamp(file.get())) {
                found.stamp = std::move(*stamp);
            }
        }
    }
    const auto library = Library::open(path, this_build(), isolate);
    if (!library) {
        found.verdict = library.error().message;
        return found;
    }
    found.kinds = {(*library)->kind()};
    found.options = (*library)->options();
    found.fits = true;
    found.verdict = path + " is compatible with this broker";
    return found;
}

} // namespace queen::pluginhost
