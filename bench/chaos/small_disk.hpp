#pragma once
#include <string>

namespace queen::bench {

/// A directory on a small tmpfs that can be filled until writes fail with ENOSPC. The mount lives
/// in a private namespace of the calling thread and its future children, so it ends with them.
/// Without CAP_SYS_ADMIN, it is an ordinary directory that cannot be filled.
class SmallDisk {
public:
    explicit SmallDisk(std::string path);
    ~SmallDisk();
    SmallDisk(const SmallDisk&) = delete;
    SmallDisk& operator=(const SmallDisk&) = delete;

    const std::string& path() const noexcept { return path_; }
    bool mounted() const noexcept { return mounted_; }
    void fill() const; ///< requires mounted()
    void free_space() const;

private:
    const std::string path_;
    bool mounted_ = false;
};

} // namespace queen::bench
