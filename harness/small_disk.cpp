#include "harness/small_disk.hpp"

#include "base/assert.hpp"

#include <sched.h>
#include <sys/mount.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

namespace queen::test {
namespace {

constexpr std::uint64_t kMiB = 1U << 20U;
constexpr const char* kFiller = "/filler";

} // namespace

SmallDisk::SmallDisk(std::string path, std::uint64_t bytes)
    : path_(std::move(path)), bytes_(bytes) {
    std::filesystem::create_directory(path_);
    std::filesystem::permissions(path_, std::filesystem::perms{0755}); // for PostgreSQL's user
    const std::string options = "mode=0755,size=" + std::to_string(bytes_);
    mounted_ = unshare(CLONE_NEWNS) == 0 &&
               mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
               mount("tmpfs", path_.c_str(), "tmpfs", 0, options.c_str()) == 0;
}

SmallDisk::~SmallDisk() {
    if (mounted_) {
        umount2(path_.c_str(), MNT_DETACH);
    }
}

std::uint64_t SmallDisk::used_bytes() const {
    const auto space = std::filesystem::space(path_);
    return space.capacity - space.free;
}

bool SmallDisk::resize(std::uint64_t bytes) const {
    const std::string options = "size=" + std::to_string(bytes);
    return mount(nullptr, path_.c_str(), nullptr, MS_REMOUNT, options.c_str()) == 0;
}

void SmallDisk::fill() const {
    QUEEN_ASSERT(mounted_, "only the tmpfs can be filled");
    // A resize fails if another process has written more than the margin meanwhile.
    for (std::uint64_t margin = kMiB; !resize(std::min(used_bytes() + margin, bytes_));
         margin *= 2) {
        if (margin > bytes_) {
            throw std::system_error(errno, std::generic_category(), "cannot resize " + path_);
        }
    }
    const std::string filling(std::filesystem::space(path_).free, '\0');
    std::ofstream(path_ + kFiller) << filling;
}

void SmallDisk::free_space() const {
    std::filesystem::remove(path_ + kFiller);
    if (!resize(bytes_)) {
        throw std::system_error(errno, std::generic_category(), "cannot resize " + path_);
    }
}

} // namespace queen::test
