#pragma once
#include "base/result.hpp"

#include <condition_variable>
#include <functional>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

namespace queen::app {

/// Passes reload requests to the main thread, the only one that may create plugins.
///
/// Locks: `mutex_` is a leaf.
class ReloadRequests {
public:
    using Reply = std::function<void(const Result<std::string>& report)>;

    /// @thread any
    void add(Reply reply);
    /// Calls `reload` until `stop` is requested. Requests that wait together share one call.
    void serve(const std::stop_token& stop, const std::function<Result<std::string>()>& reload);
    /// Fails the waiting requests and all later ones.
    void close();

private:
    std::mutex mutex_;
    std::condition_variable_any added_;
    std::vector<Reply> waiting_;
    bool closed_ = false;
};

} // namespace queen::app
