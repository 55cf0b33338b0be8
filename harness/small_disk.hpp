#pragma once
#include <cstdint>
#include <string>

namespace queen::test {

/// A directory on a tmpfs that can be filled until writes fail with ENOSPC. The mount lives in a
/// private namespace of the calling thread and its future children, so it ends with them.
/// Without CAP_SYS_ADMIN, it is an ordinary directory that cannot be filled.
class SmallDisk {
public:
    SmallDisk(std::string path, std::uint64_t bytes);
    ~SmallDisk();
    SmallDisk(const SmallDisk&) = delete;
    SmallDisk& operator=(const SmallDisk&) = delete;

    const std::string& path() const noexcept { return path_; }
    bool mounted() const noexcept { return mounted_; }
    std::uint64_t used_bytes() const;
    /// Leaves no free space. It first shrinks the volume, so it is quick. Requires mounted().
    void fill() const;
    void free_space() const; ///< undoes fill()

private:
    bool resize(std::uint64_t bytes) const;

    const std::string path_;
    const std::uint64_t bytes_;
    bool mounted_ = false;
};

} // namespace queen::test
