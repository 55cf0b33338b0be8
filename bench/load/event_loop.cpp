#include "load/event_loop.hpp"

#include <sys/epoll.h>
#include <sys/timerfd.h>

#include <array>
#include <cerrno>
#include <system_error>

namespace queen::bench {

EventLoop::EventLoop()
    : epoll_(epoll_create1(EPOLL_CLOEXEC)), alarm_(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC)) {
    watch(alarm_.get(), EPOLLIN, nullptr);
}

void EventLoop::watch(int descriptor, std::uint32_t events, Callback* ready) {
    epoll_event event{.events = events, .data = {.ptr = ready}};
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, descriptor, &event) != 0 &&
        epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) != 0) {
        throw std::system_error(errno, std::generic_category(), "epoll_ctl");
    }
}

void EventLoop::at(SteadyTime time, Callback callback) {
    timers_.emplace(time, std::move(callback));
}

bool EventLoop::run_until(SteadyTime deadline, const std::function<bool()>& done) {
    while (!done()) {
        const SteadyTime time = now();
        if (time >= deadline) {
            return false;
        }
        const SteadyTime next = timers_.empty() ? deadline : timers_.begin()->first;
        if (next <= time) {
            timers_.extract(timers_.begin()).mapped()();
        } else {
            wait(std::min(next, deadline));
        }
    }
    return true;
}

void EventLoop::wait(SteadyTime until) {
    if (until != alarm_time_) { // setting the timer also clears its last expiry
        const auto ticks = Nanoseconds(until.time_since_epoch()).count();
        const itimerspec setting{.it_value = {ticks / std::nano::den, ticks % std::nano::den}};
        timerfd_settime(alarm_.get(), TFD_TIMER_ABSTIME, &setting, nullptr);
        alarm_time_ = until;
    }
    std::array<epoll_event, 128> events;
    const int count = epoll_wait(epoll_.get(), events.data(), events.size(), -1);
    for (int i = 0; i < count; ++i) {
        if (const auto* ready = static_cast<Callback*>(events[i].data.ptr)) {
            (*ready)();
        }
    }
}

} // namespace queen::bench
