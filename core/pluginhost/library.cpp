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

struct FileIdentity {
    std::uint64_t device = 0, inode = 0;
    friend auto operator<=>(const FileIdentity&, const FileIdentity&) = default;
};

struct MappedFile {
    boost::dll::shared_library library;
    timespec modified;
};

/// Every library that was ever loaded. It is never destroyed, for the reasons in library.hpp.
struct Mapped {
    std::mutex mutex;
    std::map<FileIdentity, MappedFile> libraries;
};
Mapped& mapped() {
    static auto* all = new Mapped;
    return *all;
}

std::unexpected<Error> refuse(Errc code, const std::string& path, const std::string& why) {
    return fail(code, path + " " + why);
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
                              const FileIdentity& identity, const timespec& modified) {
    Mapped& all = mapped();
    const std::lock_guard lock(all.mutex);
    auto found = all.libraries.find(identity);
    const bool is_new = found == all.libraries.end();
    if (is_new) {
        const std::string by_descriptor = "/proc/self/fd/" + std::to_string(file.get());
        try {
            boost::dll::shared_library library(boost::filesystem::path(by_descriptor),
                                               boost::dll::load_mode::rtld_now |
                                                   boost::dll::load_mode::rtld_local);
            found = all.libraries.emplace(identity, MappedFile{std::move(library), modified}).first;
            file.release();
        } catch (const std::exception& e) {
            return refuse(Errc::corrupt, path,
                          "cannot be loaded: " + loader_text(e.what(), by_descriptor, path));
        }
    }
    auto& [library, mapped_version] = found->second;
    // Writing into the file has destroyed the mapping, and the loader would not map it again.
    if (mapped_version.tv_sec != modified.tv_sec || mapped_version.tv_nsec != modified.tv_nsec) {
        return refuse(Errc::corrupt, path,
                      "was overwritten after this broker opened it; replace it with a new file, "
                      "using mv or install");
    }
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
    return open(std::move(file), path, host, isolate);
}

Result<std::shared_ptr<const Library>> Library::load(Descriptor file, const std::string& path) {
    return open(std::move(file), path, this_build(), false);
}

Result<std::shared_ptr<const Library>> Library::open(Descriptor file, const std::string& path,
                                                     const HostBuild& host,
                                                     std::optional<bool> isolate) {
    const auto stamp = read_stamp(file.get());
    if (!stamp) {
        return refuse(stamp.error().code, path, stamp.error().message);
    }
    if (const auto judged = judge(*stamp, host); !judged) {
        return refuse(judged.error().code, path, judged.error().message);
    }
    struct stat status{};
    if (::fstat(file.get(), &status) != 0) {
        return refuse(Errc::unsupported, path,
                      std::string("cannot be read: ") + std::strerror(errno));
    }
    if (isolate == true && stamp->kind != QUEEN_CANDIDATES) {
        return refuse(Errc::unsupported, path,
                      "is not a candidate source, so it cannot be isolated");
    }
    std::shared_ptr<Library> library(new Library);
    library->path_ = path;
    library->identity_ = identity_of(file.get(), path, *stamp);
    library->stamp_ = *stamp;
    library->device_ = status.st_dev;
    library->inode_ = status.st_ino;
    library->modified_ = status.st_mtim;
    const bool isolates =
        isolation::is_enabled() && isolate.value_or(is_isolated_by_default(*stamp));
    if (const auto read = isolates ? library->examine_in_child(file.get()) : library->map(file);
        !read) {
        return fail(read.error());
    }
    return library;
}

Result<void> Library::map(Descriptor& file) {
    const PluginCall loading(stamp_.plugin_id, "load");
    const auto symbol = map_entry(path_, file, {device_, inode_}, modified_);
    if (!symbol) {
        return fail(symbol.error());
    }
    if (const auto read = read_entry(*symbol); !read) {
        return refuse(read.error().code, path_, read.error().message);
    }
    return {};
}

Result<void> Library::examine_in_child(int file) {
    return isolation::sealed_copy(file, path_)
        .and_then([this](Descriptor sealed) {
            copy_ = std::move(sealed);
            return isolation::read_options(copy_.get(), path_);
        })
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

bool Library::same_file(const Library& other) const noexcept {
    return device_ == other.device_ && inode_ == other.inode_ &&
           modified_.tv_sec == other.modified_.tv_sec &&
           modified_.tv_nsec == other.modified_.tv_nsec;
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
