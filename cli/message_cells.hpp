// Table cells that describe a message of a response. Each is empty if there is nothing to show.
#pragma once
#include "base/json/json.hpp"

#include <string>

namespace queen::ctl {

/// The headers as JSON, truncated unless `full`.
std::string headers_cell(json::Value message, bool full);

/// The attempts of each group, such as "mail: 3 (1 failed, 2 expired); billing: 1".
std::string deliveries_cell(json::Value message);

/// What follows the name of a purged queue or key.
std::string purge_summary(json::Value response);

} // namespace queen::ctl
