// mesh/resolver.hpp - resolves host names outside the mesh thread, because a lookup can be slow.
#pragma once
#include "sockets.hpp"

#include <cstdint>
#include <functional>
#include <memory>

namespace queen::mesh {

class Resolver {
public:
    /// Called once for each ask(). @thread any
    using Done = std::function<void(std::uint64_t ticket, Resolved)>;
    virtual ~Resolver() = default;
    virtual void start(Done done) = 0;
    virtual void ask(std::uint64_t ticket, const Address& address) = 0; ///< does not block
    virtual void stop() = 0; ///< `done` is not called after this returns
};

/// Uses the system resolver on one thread, so lookups run one at a time. stop() does not wait for a
/// running lookup. That is safe because the thread then holds no reference to the mesh.
std::unique_ptr<Resolver> make_system_resolver();

} // namespace queen::mesh
