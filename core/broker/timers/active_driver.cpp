#include "broker/timers/active_driver.hpp"

#include "base/await.hpp"

namespace queen::broker {

std::shared_ptr<plugin::TimerDriver> ActiveDriver::get() const {
    const std::lock_guard lock(mutex_);
    return driver_;
}

void ActiveDriver::replace(const std::shared_ptr<plugin::TimerDriver>& driver,
                           const Connect& connect) {
    const auto previous = get();
    if (driver == previous) {
        return;
    }
    if (previous) {
        previous->stop();
        stopped_.push_back({firing_, start(firing_->stop())});
    }
    firing_ = driver ? std::make_shared<TimerFiring>(services_, driver) : nullptr;
    {
        const std::lock_guard lock(mutex_);
        driver_ = driver;
    }
    if (driver) {
        connect(firing_);
        driver->scheduled(services_.clock.now()); // its earlier calls were rejected
    }
}

void ActiveDriver::await_stopped(std::chrono::milliseconds timeout) {
    const SteadyTime deadline = services_.clock.now() + timeout;
    std::erase_if(stopped_, [&](const Stopped& stopped) {
        return stopped.drained.wait_for(deadline - services_.clock.now()) ==
               std::future_status::ready;
    });
}

} // namespace queen::broker
