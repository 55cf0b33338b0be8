// The syntax of candidates.routes.
#pragma once
#include "settings/yaml.hpp"

namespace queen::settings {

class Layers;

/// Returns the valid entries of `list` and reports the others to `layers`.
std::vector<RouteSettings> read_routes(Layers& layers, const yaml::Node& list);

/// The route as one line of YAML.
std::string format_route(const RouteSettings& route);

/// Whether `pattern` matches the whole name. Only `*` is special.
bool matches_pattern(std::string_view pattern, std::string_view name) noexcept;

/// The JSON Schema of one entry.
extern const std::string_view kRouteSchema;

} // namespace queen::settings
