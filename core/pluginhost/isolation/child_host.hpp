// pluginhost/isolation/child_host.hpp - the host services in the child process. Each sends an event
// to the broker, and none waits for a response.
#pragma once
#include "base/descriptor.hpp"
#include "pluginhost/host_services.hpp"
#include "pluginhost/isolation/wire.hpp"

#include <mutex>
#include <thread>
#include <unordered_map>

namespace queen::pluginhost::isolation {

/// Writes to a socket, and ends the process if the broker has closed that.
void send_all(int socket, std::string_view bytes);

/// Create it on the thread that calls the source.
/// Locks: `mutex_` is a leaf.
/// @thread any, because a source may have threads of its own
class ChildHost {
public:
    ChildHost();
    HostServices services();

    /// The events of the calling thread collect until flush(). Those of other threads leave at
    /// once.
    void emit(Kind kind, const auto&... values) {
        const std::lock_guard lock(mutex_);
        Writer(events_).message(kind, values...);
        // A crash must not lose the lines that explain it.
        if (kind == Kind::log || std::this_thread::get_id() != calling_thread_) {
            send_all(kEventsDescriptor, std::exchange(events_, {}));
        }
    }
    void flush();
    /// An eventfd that is readable when another thread has asked for an earlier tick.
    int alarm() const noexcept { return alarm_.get(); }
    void grant_share(const plugin::Scope& scope, std::string_view name, double share);

private:
    /// Returns the part that the broker has granted after the previous call.
    double cluster_share(const plugin::Scope& scope, std::string_view name, double demand);

    const std::thread::id calling_thread_ = std::this_thread::get_id();
    const Descriptor alarm_;
    std::mutex mutex_;
    std::string events_;
    std::unordered_map<std::string, double> shares_;
    double first_share_ = 1; ///< what the broker has last granted for a new limit
};

} // namespace queen::pluginhost::isolation
