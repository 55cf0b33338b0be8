#include "spool/files.hpp"

#include "base/text/text.hpp"
#include "spool/record.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <map>
#include <system_error>

namespace queen::spool {
namespace {

namespace fs = std::filesystem;

/// A file accepts no more records beyond this size, which bounds what a crash replays twice.
constexpr std::uint64_t kFileBytes = 1 << 20;
constexpr std::size_t kNameDigits = 19;
constexpr const char* kSpoolExtension = ".spool";
constexpr const char* kDamagedExtension = ".damaged";
constexpr const char* kFailedDirectory = "failed";

std::unexpected<Error> io_error(const char* action, const fs::path& path, int number = errno) {
    const Errc code = number == ENOSPC || number == EDQUOT ? Errc::overloaded
                      : number == ENOENT                   ? Errc::not_found
                                                           : Errc::internal;
    return fail(code, std::string("cannot ") + action + " " + path.string() + ": " +
                          std::generic_category().message(number));
}

Descriptor open_file(const fs::path& path, int flags) {
    return Descriptor(::open(path.c_str(), flags | O_CLOEXEC, 0600));
}

Result<void> write_and_sync(const Descriptor& file, const fs::path& path, std::string_view bytes) {
    while (!bytes.empty()) {
        const auto written = ::write(file.get(), bytes.data(), bytes.size());
        if (written >= 0) {
            bytes.remove_prefix(static_cast<std::size_t>(written));
        } else if (errno != EINTR) {
            return io_error("write", path);
        }
    }
    if (::fdatasync(file.get()) != 0) {
        return io_error("sync", path);
    }
    return {};
}

/// Creates a file durably, or leaves none.
Result<Descriptor> create_file(const fs::path& path, std::string_view bytes) {
    auto file = open_file(path, O_WRONLY | O_CREAT | O_TRUNC);
    if (!file) {
        return io_error("create", path);
    }
    const auto written = write_and_sync(file, path, bytes).and_then([&] {
        return sync_directory(path.parent_path());
    });
    if (!written) {
        ::unlink(path.c_str());
        return fail(written.error());
    }
    return file;
}

Result<std::string> read_file(const fs::path& path) {
    const auto file = open_file(path, O_RDONLY);
    if (!file) {
        return io_error("open", path);
    }
    std::string bytes;
    std::array<char, 65536> block{};
    while (const auto count = ::read(file.get(), block.data(), block.size())) {
        if (count > 0) {
            bytes.append(block.data(), static_cast<std::size_t>(count));
        } else if (errno != EINTR) {
            return io_error("read", path);
        }
    }
    return bytes;
}

/// The numbered files with the given extension. Other files are left alone.
Result<std::map<std::int64_t, fs::path>> list(const fs::path& directory, const char* extension) {
    std::map<std::int64_t, fs::path> found;
    std::error_code error;
    for (fs::directory_iterator it(directory, error), end; it != end; it.increment(error)) {
        const auto stem = it->path().stem().string();
        const auto number = parse_int(stem);
        if (number > 0 && stem.size() == kNameDigits && it->path().extension() == extension) {
            found.emplace(*number, it->path());
        }
    }
    if (error) {
        return io_error("list", directory, error.value());
    }
    return found;
}

/// One process writes a whole file with one key, so its first message is representative.
Result<void> check_decryptable(const fs::path& path, const std::vector<Message>& messages,
                               const Cipher* cipher) {
    if (messages.empty() || !messages.front().frame.encrypted ||
        (cipher != nullptr && cipher->open(messages.front().frame.payload))) {
        return {};
    }
    return fail(Errc::corrupt, path.string() +
                                   " is encrypted with a key that this broker does not have; "
                                   "add the previous encryption.key to encryption.decryption_keys");
}

} // namespace

Result<void> sync_directory(const fs::path& path) {
    const auto directory = open_file(path, O_RDONLY | O_DIRECTORY);
    if (!directory || ::fsync(directory.get()) != 0) {
        return io_error("sync", path);
    }
    return {};
}

Result<void> make_directory(const fs::path& path, mode_t mode) {
    if (path.empty() || ::access(path.c_str(), F_OK) == 0) {
        return {};
    }
    if (auto parent = make_directory(path.parent_path(), 0755); !parent) {
        return parent;
    }
    if (::mkdir(path.c_str(), mode) != 0 && errno != EEXIST) {
        return io_error("create", path);
    }
    return sync_directory(path / "..");
}

Result<Descriptor> lock_directory(const fs::path& directory) {
    if (auto made = make_directory(directory); !made) {
        return fail(made.error());
    }
    const auto lock_path = directory / "lock";
    auto lock_file = open_file(lock_path, O_RDWR | O_CREAT);
    if (!lock_file || ::flock(lock_file.get(), LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK) {
            return io_error("lock", lock_path);
        }
        return fail(Errc::conflict, directory.string() + " is in use by another broker; give each "
                                                         "broker its own spool.directory");
    }
    return lock_file;
}

Result<void> check_key(const fs::path& directory, const Cipher* cipher) {
    const auto paths = list(directory, kSpoolExtension);
    if (!paths || paths->empty()) {
        return {};
    }
    // The broker that wrote the newest file could read all the others.
    const auto& newest = paths->rbegin()->second;
    return check_decryptable(newest, decode_file(read_file(newest).value_or("")).messages, cipher);
}

Result<void> for_each_file(const fs::path& directory,
                           const std::function<Result<void>(const fs::path&)>& visit) {
    for (const auto& [subdirectory, extension] : {std::pair{"", kSpoolExtension},
                                                  {kFailedDirectory, kSpoolExtension},
                                                  {kFailedDirectory, kDamagedExtension}}) {
        const auto files = list(directory / subdirectory, extension);
        if (!files) {
            return files.error().code == Errc::not_found ? Result<void>() : fail(files.error());
        }
        for (const auto& [number, path] : *files) {
            if (auto visited = visit(subdirectory / path.filename()); !visited) {
                return visited;
            }
        }
    }
    return {};
}

PartitionHash hash_partition(std::string_view tenant, std::string_view queue,
                             std::string_view partition) {
    PartitionHash key = 0;
    for (const auto name : {tenant, queue, partition}) {
        key = XXH64(name.data(), name.size(), key);
    }
    return key;
}

fs::path Files::path_of(std::int64_t number) const {
    const auto digits = std::to_string(number);
    return directory_ / (std::string(kNameDigits - digits.size(), '0') + digits + kSpoolExtension);
}

Result<void> Files::open() {
    if (lock_) {
        return {};
    }
    auto lock_file = lock_directory(directory_);
    if (!lock_file) {
        return fail(lock_file.error());
    }
    auto loaded = load_failed().and_then([this] { return load_pending(); });
    if (loaded) {
        lock_ = std::move(*lock_file);
    } else {
        const std::lock_guard lock(mutex_);
        files_.clear();
        last_file_.clear();
        usage_ = {};
    }
    return loaded;
}

Result<void> Files::load_pending() {
    const auto paths = list(directory_, kSpoolExtension);
    if (!paths) {
        return fail(paths.error());
    }
    for (const auto& [number, path] : *paths) {
        auto bytes = read_file(path);
        if (!bytes) {
            return fail(bytes.error());
        }
        Records records{std::move(*bytes), {}};
        const auto messages = decode_file(records.bytes).messages;
        if (auto readable = check_decryptable(path, messages, cipher_); !readable) {
            return readable;
        }
        for (const Message& message : messages) {
            records.partitions.push_back(
                hash_partition(message.tenant, message.queue, message.partition));
        }
        index(number, records);
        last_number_ = std::max(last_number_, number);
    }
    return {};
}

/// The numbers in failed/ are not reused, so that no file there is overwritten and the operator
/// can move one back.
Result<void> Files::load_failed() {
    const auto failed = directory_ / kFailedDirectory;
    if (auto made = make_directory(failed); !made) {
        return made;
    }
    const auto rejected = list(failed, kSpoolExtension);
    const auto damaged = list(failed, kDamagedExtension);
    if (!rejected || !damaged) {
        return fail(rejected ? damaged.error() : rejected.error());
    }
    last_number_ = damaged->empty() ? 0 : damaged->rbegin()->first;
    std::uint64_t messages = 0;
    for (const auto& [number, path] : *rejected) {
        messages += decode_file(read_file(path).value_or("")).messages.size();
        last_number_ = std::max(last_number_, number);
    }
    std::uint64_t bytes = 0;
    for (const auto* files : {&*rejected, &*damaged}) {
        for (const auto& [number, path] : *files) {
            std::error_code error;
            const auto size = std::filesystem::file_size(path, error);
            bytes += error ? 0 : size;
        }
    }
    const std::lock_guard lock(mutex_);
    usage_.failed_bytes = bytes;
    usage_.rejected_messages = messages;
    usage_.damaged_files = damaged->size();
    return {};
}

void Files::index(std::int64_t number, const Records& records) {
    if (files_.empty() || files_.back().number != number) {
        files_.push_back({.number = number});
    }
    File& file = files_.back();
    file.bytes += records.bytes.size();
    file.messages += records.partitions.size();
    const std::lock_guard lock(mutex_);
    for (const PartitionHash partition : records.partitions) {
        if (std::exchange(last_file_[partition], number) != number) {
            file.partitions.push_back(partition);
        }
    }
    usage_.bytes += records.bytes.size();
    usage_.messages += records.partitions.size();
    usage_.files = files_.size();
}

Result<void> Files::append(const Records& records) {
    if (auto opened = open(); !opened) {
        return opened;
    }
    if (!newest_) {
        auto created = create_file(path_of(++last_number_), records.bytes);
        if (!created) {
            return fail(created.error());
        }
        newest_ = std::move(*created);
    } else if (auto written = write_and_sync(newest_, path_of(last_number_), records.bytes);
               !written) {
        // The producers get an error, so their records should not be replayed.
        if (::ftruncate(newest_.get(), static_cast<off_t>(files_.back().bytes)) == 0) {
            ::fdatasync(newest_.get());
        }
        newest_.reset();
        return written;
    }
    index(last_number_, records);
    if (files_.back().bytes >= kFileBytes) {
        newest_.reset();
    }
    return {};
}

Result<std::string> Files::read_oldest() {
    if (files_.size() == 1) {
        newest_.reset();
    }
    return read_file(oldest_path());
}

Result<void> Files::remove_oldest(const Records& rejected, bool damaged) {
    const auto path = oldest_path();
    auto kept = directory_ / kFailedDirectory / path.filename();
    if (auto made = make_directory(kept.parent_path()); !made) {
        return made;
    }
    if (!rejected.bytes.empty()) {
        if (const auto created = create_file(kept, rejected.bytes); !created) {
            return fail(created.error());
        }
    }
    kept.replace_extension(kDamagedExtension);
    const int status = damaged ? ::rename(path.c_str(), kept.c_str()) : ::unlink(path.c_str());
    if (status != 0 && errno != ENOENT) {
        return io_error("remove", path);
    }
    if (auto synced = sync_directory(directory_); !synced) {
        return synced;
    }
    const File file = std::move(files_.front());
    files_.pop_front();
    const std::lock_guard lock(mutex_);
    for (const PartitionHash partition : file.partitions) {
        if (last_file_.at(partition) == file.number) {
            last_file_.erase(partition);
        }
    }
    usage_.bytes -= file.bytes;
    usage_.messages -= file.messages;
    usage_.files = files_.size();
    usage_.rejected_messages += rejected.partitions.size();
    usage_.damaged_files += damaged ? 1 : 0;
    usage_.failed_bytes += rejected.bytes.size() + (damaged ? file.bytes : 0);
    return {};
}

bool Files::contains(std::span<const PartitionHash> any_of) const {
    const std::lock_guard lock(mutex_);
    return std::ranges::any_of(
        any_of, [this](PartitionHash partition) { return last_file_.contains(partition); });
}

Files::Usage Files::usage() const {
    const std::lock_guard lock(mutex_);
    return usage_;
}

} // namespace queen::spool
