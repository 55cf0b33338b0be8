#pragma once
#include "load/clients.hpp"

namespace queen::bench {

/// Puts one new key per request, in a closed loop. The statistics count each put as a push.
class KvWriter final : public Client {
public:
    /// @param duration of the run; the keys expire an hour after that
    KvWriter(ClientContext& context, const Endpoint& endpoint, std::string ns,
             Nanoseconds duration);

private:
    void put();

    const std::string ns_;
    const std::chrono::seconds ttl_;
};

/// Checks that the namespace holds the keys 0 to `count` - 1, each with the value that was put.
Verification verify_kv(const Endpoint& endpoint, const std::string& ns, std::uint32_t count);

} // namespace queen::bench
