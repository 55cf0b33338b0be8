#include "pluginhost/isolation/channel.hpp"

#include <poll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>

#include <system_error>

namespace queen::pluginhost::isolation {
namespace {

constexpr std::chrono::milliseconds kLinger{5};

} // namespace

Channel::Channel(SourceHealth& health, const Limits& limits)
    : health_(health), limits_(limits),
      alarm_(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)) {
    if (!alarm_) {
        throw std::system_error(errno, std::generic_category(), "timerfd_create");
    }
}

bool Channel::ask(const std::function<void(Writer&)>& write,
                  const std::function<void(Reader&)>& read) {
    const auto is_running = [this] { return health_.state() == SourceHealth::State::running; };
    if (!is_running()) {
        return false;
    }
    const SteadyTime deadline = SystemClock::instance().now() + limits_.reply_timeout;
    const std::unique_lock turn(turn_, deadline);
    if (!turn || !is_running()) {
        return false;
    }
    {
        const std::lock_guard lock(mutex_);
        Writer writer(outbox_);
        write(writer);
        send();
    }
    try {
        if (auto reply = await_reply(deadline)) {
            read(*reply);
            return true;
        }
    } catch (const ProtocolError&) {
        fault_ = "sent an invalid message";
    }
    owes_reply_ = true;
    health_.set_late();
    sound_alarm();
    return false;
}

std::optional<Reader> Channel::next_reply() {
    auto reply = replies_.next();
    if (reply && reply->get<Kind>() != Kind::reply) {
        throw ProtocolError();
    }
    return reply;
}

std::optional<Reader> Channel::await_reply(SteadyTime deadline) {
    for (;;) {
        const auto left =
            std::chrono::ceil<std::chrono::milliseconds>(deadline - SystemClock::instance().now());
        pollfd readable{socket_, POLLIN, 0};
        ::poll(&readable, 1, static_cast<int>(std::max<std::int64_t>(left.count(), 0)));
        const bool is_open = replies_.receive(socket_);
        if (auto reply = next_reply(); reply || !is_open || left.count() <= 0) {
            return reply;
        }
    }
}

void Channel::receive_overdue(const std::function<void(Reader&)>& read) {
    const std::lock_guard turn(turn_);
    replies_.receive(socket_);
    if (auto reply = next_reply()) {
        owes_reply_ = false;
        read(*reply);
    }
}

void Channel::end_lateness() {
    const std::lock_guard turn(turn_);
    if (!owes_reply_) {
        health_.set(SourceHealth::State::running);
    }
}

void Channel::open(int socket, const std::string& greeting) {
    const std::scoped_lock lock(turn_, mutex_);
    socket_ = socket;
    outbox_ = greeting;
    send();
}

void Channel::close() {
    const std::scoped_lock lock(turn_, mutex_);
    socket_ = -1;
    replies_ = {};
    std::string().swap(outbox_);
    sent_ = 0;
    is_blocked_ = false;
    owes_reply_ = false;
    fault_ = nullptr;
}

bool Channel::has_room() {
    if (outbox_.size() - sent_ > limits_.queued_bytes) {
        fault_ = "fell too far behind";
    }
    return socket_ >= 0 && fault_ == nullptr;
}

void Channel::linger() {
    if (!std::exchange(lingers_, true)) {
        set_alarm(kLinger);
    }
}

void Channel::send() {
    if (sent_ < outbox_.size()) {
        const ssize_t size =
            ::send(socket_, &outbox_[sent_], outbox_.size() - sent_, MSG_DONTWAIT | MSG_NOSIGNAL);
        sent_ += static_cast<std::size_t>(std::max<ssize_t>(size, 0));
    }
    if (sent_ > outbox_.size() / 2) {
        outbox_.erase(0, std::exchange(sent_, 0));
    }
    const bool has_rest = !outbox_.empty();
    if (!is_blocked_.exchange(has_rest) && has_rest) {
        sound_alarm();
    }
}

void Channel::flush() {
    const std::lock_guard lock(mutex_);
    send();
}

void Channel::set_alarm(Nanoseconds delay) const {
    const itimerspec when{.it_interval = {}, .it_value = {0, delay.count()}};
    ::timerfd_settime(alarm_.get(), 0, &when, nullptr);
}

void Channel::sound_alarm() const {
    set_alarm(Nanoseconds(1));
}

void Channel::on_alarm() {
    std::uint64_t expirations = 0;
    std::ignore = ::read(alarm_.get(), &expirations, sizeof expirations);
    const std::lock_guard lock(mutex_);
    lingers_ = false;
    send();
}

} // namespace queen::pluginhost::isolation
