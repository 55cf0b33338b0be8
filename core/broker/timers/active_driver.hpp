#pragma once
#include "broker/timers/timer_firing.hpp"

#include <future>

namespace queen::broker {

/// The broker's timer driver, which a reload can replace. Each driver has its own TimerFiring, so a
/// late result reaches the driver that asked for it. A replaced driver may still be finishing while
/// the next one starts. Their claims exclude each other, like those of two brokers.
/// Locks: `mutex_` is a leaf.
class ActiveDriver {
public:
    /// Directs the new driver's database calls to a host.
    using Connect = std::function<void(std::weak_ptr<plugin::TimerHost>)>;

    explicit ActiveDriver(TimerFiring::Services services) : services_(std::move(services)) {}

    /// Null if this broker fires no timers. @thread any
    std::shared_ptr<plugin::TimerDriver> get() const;

    /// Stops the current driver and starts `driver`, which may be null, unless they are the same.
    /// @thread main
    void replace(const std::shared_ptr<plugin::TimerDriver>& driver, const Connect& connect);
    /// Waits until the stopped drivers have their results and their timers are requeued, and then
    /// destroys them. One that takes longer is kept until the next call. @thread main
    void await_stopped(std::chrono::milliseconds timeout);

private:
    struct Stopped {
        std::shared_ptr<TimerFiring> firing;
        std::future<void> drained;
    };

    const TimerFiring::Services services_;
    std::shared_ptr<TimerFiring> firing_;
    std::vector<Stopped> stopped_;
    mutable std::mutex mutex_;
    std::shared_ptr<plugin::TimerDriver> driver_;
};

} // namespace queen::broker
