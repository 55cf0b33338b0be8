#pragma once
#include <optional>
#include <string_view>

namespace queen::metrics {

/// The meaning of a metric that plugins report, by its full name, or nullopt for an unknown one.
/// The broker keeps these texts because all plugins that report a name share one HELP line.
std::optional<std::string_view> plugin_metric_help(std::string_view name);

} // namespace queen::metrics
