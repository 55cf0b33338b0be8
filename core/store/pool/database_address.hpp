#pragma once
#include "base/result.hpp"

#include <functional>
#include <mutex>
#include <string>

namespace queen::store {

/// The connection string for a broker's next connection. It changes when a password file is rotated
/// and when another host of a host list becomes the primary.
///
/// Locks: `mutex_` is a leaf; the file is read outside it.
/// @thread any
class DatabaseAddress {
public:
    /// Reads the configured URL again.
    using Reload = std::function<Result<std::string>()>;

    /// @param conninfo a result of complete_conninfo()
    explicit DatabaseAddress(std::string conninfo, Reload reload = {});

    /// Keeps the last valid string if the URL cannot be read, as in the middle of a rotation.
    std::string conninfo();
    /// The same for a plugin, which connects through libpq alone. libpq would reject a promoted
    /// server whose pooler still reports a standby, so its check is off behind a pooler.
    std::string plugin_conninfo();
    /// Tries this host first from now on, so that only one connection waits for a silent host.
    void prefer(std::string host, std::string port, bool pooled);

private:
    void reload();

    const Reload reload_;
    std::mutex mutex_;
    std::string conninfo_;
    std::string host_, port_;
    bool pooled_ = false;
    bool reload_failed_ = false;
};

} // namespace queen::store
