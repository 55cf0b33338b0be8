#include "pluginhost/isolation/child_host.hpp"

#include "model/scope_keys.hpp"

#include <sys/eventfd.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdlib>

namespace queen::pluginhost::isolation {
namespace {

/// Clients choose the names of shares.
constexpr std::size_t kMaxShares = 200'000;

} // namespace

void send_all(int socket, std::string_view bytes) {
    while (!bytes.empty()) {
        const ssize_t sent = ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) {
            std::_Exit(EXIT_FAILURE);
        }
        bytes.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
    }
}

ChildHost::ChildHost() : alarm_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

HostServices ChildHost::services() {
    using plugin::Scope;
    HostServices services{.clock = &SystemClock::instance(),
                          .thread_time = SystemClock::thread_time};
    services.log = [this](std::string_view, queen_log_level level, std::string_view text) {
        emit(Kind::log, static_cast<std::int32_t>(level), text);
    };
    services.wake = [this](const plugin::Queue& queue, std::string_view group,
                           std::uint64_t ready) { emit(Kind::wake, queue, group, ready); };
    services.wake_consumer = [this](const Scope& scope, std::string_view consumer) {
        emit(Kind::wake_consumer, scope, consumer);
    };
    services.reseed = [this](std::string_view, const Scope& scope, plugin::Ticket ticket,
                             Nanoseconds window) { emit(Kind::reseed, scope, ticket, window); };
    services.scope_error = [this](std::string_view, const Scope& scope, std::string_view text) {
        emit(Kind::scope_error, scope, text);
    };
    services.cluster_share = std::bind_front(&ChildHost::cluster_share, this);
    services.tick_at = [this](SteadyTime) {
        if (std::this_thread::get_id() != calling_thread_) {
            ::eventfd_write(alarm_.get(), 1);
        }
    };
    return services;
}

void ChildHost::flush() {
    const std::lock_guard lock(mutex_);
    send_all(kEventsDescriptor, events_);
    events_.clear();
}

double ChildHost::cluster_share(const plugin::Scope& scope, std::string_view name, double demand) {
    emit(Kind::share_wanted, scope, name, demand);
    const std::lock_guard lock(mutex_);
    const auto known = shares_.find(key_of_share(scope, name));
    return known != shares_.end() ? known->second : first_share_;
}

void ChildHost::grant_share(const plugin::Scope& scope, std::string_view name, double share) {
    const std::lock_guard lock(mutex_);
    if (shares_.size() >= kMaxShares) {
        shares_.clear();
    }
    if (shares_.insert_or_assign(key_of_share(scope, name), share).second) {
        first_share_ = share;
    }
}

} // namespace queen::pluginhost::isolation
