#pragma once
#include <unistd.h>

#include <utility>

namespace queen {

/// Owns a file descriptor and closes it. A negative value means none.
class Descriptor {
public:
    Descriptor() = default;
    explicit Descriptor(int value) noexcept : value_(value) {}
    Descriptor(Descriptor&& other) noexcept : value_(other.release()) {}
    Descriptor& operator=(Descriptor&& other) noexcept {
        reset(other.release());
        return *this;
    }
    ~Descriptor() { reset(); }

    int get() const noexcept { return value_; }
    explicit operator bool() const noexcept { return value_ >= 0; }
    int release() noexcept { return std::exchange(value_, -1); }
    void reset(int value = -1) noexcept {
        if (const int old = std::exchange(value_, value); old >= 0) {
            ::close(old);
        }
    }

private:
    int value_ = -1;
};

} // namespace queen
