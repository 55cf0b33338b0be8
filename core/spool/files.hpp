#pragma once
#include "base/descriptor.hpp"
#include "base/result.hpp"
#include "model/encryption.hpp"

#include <cstdint>
#include <deque>
#include <filesystem>
#include <functional>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace queen::spool {

/// A hash of a partition's full name. A collision only spools a push unnecessarily.
using PartitionHash = std::uint64_t;
PartitionHash hash_partition(std::string_view tenant, std::string_view queue,
                             std::string_view partition);

Result<void> sync_directory(const std::filesystem::path& path);
/// Creates a directory and its missing parents durably.
Result<void> make_directory(const std::filesystem::path& path, mode_t mode = 0700);
/// Creates a spool directory and locks it for the life of the descriptor. @errors conflict
Result<Descriptor> lock_directory(const std::filesystem::path& directory);
/// Checks, without the lock, that `cipher` can decrypt the pending files. A file that cannot be
/// read is skipped, because a running broker may have replayed it. @errors corrupt
Result<void> check_key(const std::filesystem::path& directory, const Cipher* cipher);
/// Visits the relative path of every file that holds messages. failed/ is listed after the other
/// files are visited, so a message that a running broker moves there is not missed.
Result<void> for_each_file(const std::filesystem::path& directory,
                           const std::function<Result<void>(const std::filesystem::path&)>& visit);

/// The spool directory: a FIFO of numbered files. Records are appended to the newest file, and the
/// oldest is replayed and deleted as a whole. Files are small, so replay needs no checkpoint.
///
/// Invariant: a file is never appended to after a failed write, a read or a restart, so an
/// incomplete record can only be the last one.
/// Locks: `mutex_` is a leaf and is not held during I/O.
/// @thread the spool's; contains() and usage(): any
class Files {
public:
    struct Usage {
        std::uint64_t messages = 0, bytes = 0, files = 0;
        std::uint64_t rejected_messages = 0, damaged_files = 0; ///< in failed/
        std::uint64_t failed_bytes = 0;                         ///< of both
    };
    /// Encoded records with the partition of each message in them.
    struct Records {
        std::string bytes;
        std::vector<PartitionHash> partitions;
    };

    /// @param cipher null if the broker has no key
    Files(std::filesystem::path directory, const Cipher* cipher)
        : directory_(std::move(directory)), cipher_(cipher) {}

    /// Creates and locks the directory and indexes its files. Does nothing if it is already open.
    /// @errors conflict: another process has the lock; corrupt: a file needs another encryption
    /// key; overloaded: the disk is full; internal: other I/O errors
    Result<void> open();
    /// Writes and syncs the records. @errors as open()
    Result<void> append(const Records& records);

    bool empty() const { return files_.empty(); }
    std::filesystem::path oldest_path() const { return path_of(files_.front().number); }
    /// @errors not_found: the file was deleted from outside; internal
    Result<std::string> read_oldest();
    /// Deletes the oldest file. The call can be repeated after an error.
    /// @param rejected records to keep in failed/
    /// @param damaged keep the file itself in failed/
    Result<void> remove_oldest(const Records& rejected, bool damaged);

    bool contains(std::span<const PartitionHash> any_of) const;
    Usage usage() const;

private:
    struct File {
        std::int64_t number = 0;
        std::uint64_t bytes = 0, messages = 0;
        std::vector<PartitionHash> partitions{};
    };

    std::filesystem::path path_of(std::int64_t number) const;
    Result<void> load_pending();
    Result<void> load_failed();
    void index(std::int64_t number, const Records& records);

    const std::filesystem::path directory_;
    const Cipher* const cipher_;
    Descriptor lock_;
    Descriptor newest_; ///< open while files_.back() accepts records
    std::deque<File> files_;
    std::int64_t last_number_ = 0;

    mutable std::mutex mutex_;
    std::unordered_map<PartitionHash, std::int64_t> last_file_; ///< of each spooled partition
    Usage usage_;
};

} // namespace queen::spool
