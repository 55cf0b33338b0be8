#pragma once
#include "base/json/json.hpp"
#include "broker/candidates/sources.hpp"

namespace queen::app {

/// The value of `experiment` in GET /api/v1/system/candidates; see docs/strategies/routing.md.
void write_experiment(json::Writer& writer, const broker::Sources::Route& route);

/// The value of `stopped` there.
void write_stop(json::Writer& writer, const broker::SplitStop& split);

} // namespace queen::app
