#pragma once
#include "auth/queue_limit.hpp"

#include <cstdint>
#include <string>

namespace queen::auth {

/// The roles that a token can grant. Each is a bit, because a token may have several.
enum class Role : std::uint8_t {
    read_only = 1,
    write_only = 2,
    read_write = 4,
    admin = 8,
    produce_consume = 16,
    metrics = 32
};

/// The access level that a route requires.
enum class Level : std::uint8_t {
    open,       ///< no token is required
    page,       ///< open if the path is in auth.skip_paths, otherwise the same as read_only
    metrics,    ///< reads the metrics, which hold names but no payloads
    read_only,  ///< reads state without changing it
    write_only, ///< pushes messages
    follow,     ///< reads what both readers and workers need, such as the state of a job
    consume,    ///< pops and acknowledges
    read_write, ///< configures, pauses and seeks
    admin,
};

class Roles {
public:
    constexpr Roles() = default;
    constexpr Roles& add(Role role) {
        bits_ = static_cast<std::uint8_t>(bits_ | static_cast<std::uint8_t>(role));
        return *this;
    }
    constexpr bool has(Role role) const { return (bits_ & static_cast<std::uint8_t>(role)) != 0; }
    constexpr bool none() const { return bits_ == 0; }

    /// Whether these roles grant `level`. admin includes read-write, which includes all others.
    /// produce-consume includes write-only. read-only includes only metrics.
    constexpr bool may(Level level) const {
        switch (level) {
        case Level::open:
            return true;
        case Level::metrics:
            return has(Role::metrics) || reads();
        case Level::page:
        case Level::read_only:
            return reads();
        case Level::write_only:
            return has(Role::write_only) || works();
        case Level::follow:
            return has(Role::read_only) || works();
        case Level::consume:
            return works();
        case Level::read_write:
            return has(Role::read_write) || has(Role::admin);
        case Level::admin:
            return has(Role::admin);
        }
        return false;
    }
    friend constexpr bool operator==(Roles, Roles) = default;

private:
    constexpr bool reads() const {
        return has(Role::read_only) || has(Role::read_write) || has(Role::admin);
    }
    constexpr bool works() const {
        return has(Role::produce_consume) || has(Role::read_write) || has(Role::admin);
    }

    std::uint8_t bits_ = 0;
};

/// The sender of a request, according to its token.
struct Identity {
    std::string subject; ///< "" if the token has no subject
    Roles roles;
    std::string tenant{}; ///< a UUID in lower case; "": the token is not bound to a tenant
    QueueLimit queues{};
};

} // namespace queen::auth
