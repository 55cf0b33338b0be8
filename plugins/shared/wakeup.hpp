// shared/wakeup.hpp - wakes a thread that is waiting on file descriptors.
#pragma once
#include "shared/descriptor.hpp"

#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <system_error>

namespace queen::shared {

class Wakeup {
public:
    /// @errors std::system_error if the eventfd cannot be created
    Wakeup() : event_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {
        if (!event_) {
            throw std::system_error(errno, std::generic_category(), "eventfd");
        }
    }
    void wake() noexcept { ///< @thread any
        const std::uint64_t one = 1;
        // The write fails only if the counter is full, and then the descriptor is readable already.
        static_cast<void>(write(event_.get(), &one, sizeof one));
    }
    void reset() noexcept { ///< consumes the wake-up, so that the next wait blocks again
        std::uint64_t count = 0;
        static_cast<void>(read(event_.get(), &count, sizeof count));
    }
    const Descriptor& descriptor() const noexcept { return event_; } ///< readable when woken

private:
    Descriptor event_;
};

} // namespace queen::shared
