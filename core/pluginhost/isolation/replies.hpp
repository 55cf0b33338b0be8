// pluginhost/isolation/replies.hpp - reads the replies of an isolated source. The adapter in the
// child has checked them, but the source can corrupt that process, so the broker checks them again.
#pragma once
#include "pluginhost/isolation/wire.hpp"

namespace queen::pluginhost::isolation {

// Each of these throws ProtocolError for a reply that the adapter cannot have produced.

plugin::Readiness read_readiness(Reader& reply);
/// @param limit the most names that the take has asked for
Taken read_taken(Reader& reply, std::uint64_t limit);
GuardCounters read_counters(Reader& reply);

} // namespace queen::pluginhost::isolation
