#include "chaos/small_disk.hpp"

#include "base/assert.hpp"

#include <sched.h>
#include <sys/mount.h>

#include <filesystem>
#include <fstream>

namespace queen::bench {
namespace {

constexpr std::size_t kBytes = 2U << 20U;
constexpr const char* kBallast = "/ballast";

} // namespace

SmallDisk::SmallDisk(std::string path) : path_(std::move(path)) {
    std::filesystem::create_directory(path_);
    const std::string options = "mode=0700,size=" + std::to_string(kBytes);
    mounted_ = unshare(CLONE_NEWNS) == 0 &&
               mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
               mount("tmpfs", path_.c_str(), "tmpfs", 0, options.c_str()) == 0;
}

SmallDisk::~SmallDisk() {
    if (mounted_) {
        umount2(path_.c_str(), MNT_DETACH);
    }
}

void SmallDisk::fill() const {
    QUEEN_ASSERT(mounted_, "only the tmpfs can be filled");
    std::ofstream(path_ + kBallast) << std::string(kBytes, '\0');
}

void SmallDisk::free_space() const {
    std::filesystem::remove(path_ + kBallast);
}

} // namespace queen::bench
