#pragma once
#include "pluginhost/host_services.hpp"

#include <mutex>
#include <utility>
#include <vector>

namespace queen::pluginhost {

/// Forwards the reseed requests of an instance only while that instance is the loaded one.
///
/// The broker delivers reseed pages by plugin name, and during a reload two instances share a name.
/// Requests therefore wait until open(), and are dropped after close().
///
/// Locks: `mutex_` is held while a request is forwarded.
/// @thread any
class ReseedGate {
public:
    explicit ReseedGate(decltype(HostServices::reseed) reseed) : reseed_(std::move(reseed)) {}

    void request(std::string_view source, const plugin::Scope& scope, plugin::Ticket ticket,
                 Nanoseconds window) {
        const std::lock_guard lock(mutex_);
        if (!reseed_) {
            return;
        }
        if (open_) {
            reseed_(source, scope, ticket, window);
            return;
        }
        waiting_.push_back({std::string(source), std::string(scope.queue.key),
                            std::string(scope.queue.tenant), std::string(scope.queue.name),
                            std::string(scope.group), ticket, window});
    }

    void open() {
        const std::lock_guard lock(mutex_);
        open_ = true;
        for (const Request& held : std::exchange(waiting_, {})) {
            reseed_(held.source, {{held.key, held.tenant, held.queue}, held.group}, held.ticket,
                    held.window);
        }
    }

    void close() {
        const std::lock_guard lock(mutex_);
        reseed_ = nullptr;
    }

private:
    struct Request {
        std::string source, key, tenant, queue, group;
        plugin::Ticket ticket;
        Nanoseconds window;
    };

    std::mutex mutex_;
    decltype(HostServices::reseed) reseed_;
    bool open_ = false;
    std::vector<Request> waiting_;
};

} // namespace queen::pluginhost
