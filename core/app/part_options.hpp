#pragma once
#include "broker/long_polling/parking.hpp"
#include "http/server/front.hpp"
#include "pluginhost/plugin_host.hpp"
#include "settings/settings.hpp"

#include <cstddef>
#include <vector>

namespace queen::app {

// What settings mean to the parts of a broker.

/// As written, or 8 for each core, 8 to 64.
std::size_t session_count(const settings::Settings& settings);
/// How many reseed scans may run at once. Together they use two connections, which a small pool
/// cannot spare.
std::size_t parallel_reseeds(std::size_t sessions);
/// How many batches of one kind may run at once: pushes, pops and acks get equal shares of the
/// pool.
std::size_t max_batches(std::size_t sessions);

http::Limits front_limits(const settings::LimitSettings& limits);
broker::Backoff backoff(const settings::PopSettings& pop);
/// Values by the name of their option, for the options of plugins that inherit them.
pluginhost::Inherited inherited(const std::vector<settings::Effective>& effective);

} // namespace queen::app
