// pluginhost/isolation/channel.hpp - carries the broker's calls to the current child of a source.
//
// All calls form one ordered stream, so a pop always sees the marks that came before it. Calls
// without a reply never wait: they leave with the next question, or after 5 ms.
#pragma once
#include "base/descriptor.hpp"
#include "model/source_health.hpp"
#include "pluginhost/isolation/limits.hpp"
#include "pluginhost/isolation/wire.hpp"

#include <atomic>
#include <functional>
#include <mutex>

namespace queen::pluginhost::isolation {

/// Locks: `turn_`, then `mutex_`. Only `turn_` is held during a wait.
/// @thread any for tell() and ask(); the supervisor's for the rest
class Channel {
public:
    /// @errors throws std::system_error
    Channel(SourceHealth& health, const Limits& limits);

    /// Drops the call while there is no child. The next one starts without any state.
    void tell(Kind kind, const auto&... values) {
        const std::lock_guard lock(mutex_);
        if (has_room()) {
            Writer(outbox_).message(kind, values...);
            linger();
        }
    }
    /// Sends a call, and waits for its reply. If that does not come in time, the source is late,
    /// and nobody waits for it until the supervisor has received that reply.
    /// @return whether `read` has got the reply; `write` may not have run either
    bool ask(const std::function<void(Writer&)>& write, const std::function<void(Reader&)>& read);

    /// Begins to use the socket of a new child, whose first message is `greeting`.
    void open(int socket, const std::string& greeting);
    void close();
    /// Readable when the supervisor must call on_alarm().
    int alarm() const noexcept { return alarm_.get(); }
    void sound_alarm() const;
    void on_alarm();
    void flush();
    /// Whether the socket has not taken everything.
    bool is_blocked() const noexcept { return is_blocked_; }
    /// Lets a late source serve again if it owes no reply, because only its queue was too long.
    void end_lateness();
    /// Why the child must be killed, or null.
    const char* fault() const noexcept { return fault_; }
    /// Passes the outstanding reply to `read` if it has arrived. @errors throws ProtocolError
    void receive_overdue(const std::function<void(Reader&)>& read);

private:
    void set_alarm(Nanoseconds delay) const;
    // These three require `mutex_`.
    bool has_room();
    void linger();
    void send();
    // These two require `turn_`.
    std::optional<Reader> next_reply();
    std::optional<Reader> await_reply(SteadyTime deadline);

    SourceHealth& health_;
    const Limits& limits_;
    const Descriptor alarm_;
    std::atomic<bool> is_blocked_{false};
    std::atomic<const char*> fault_{nullptr};

    std::timed_mutex turn_; ///< one question at a time
    Inbox replies_;
    bool owes_reply_ = false;

    std::mutex mutex_;
    int socket_ = -1; ///< changes only under both locks
    std::string outbox_;
    std::size_t sent_ = 0;
    bool lingers_ = false;
};

} // namespace queen::pluginhost::isolation
