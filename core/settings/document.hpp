#pragma once
#include <string>

namespace queen::settings {
/// Generates the default configuration file from the option table. It lists every option with its
/// description, allowed values, environment variables and default. A test checks that
/// config/queen.yaml equals this text.
std::string default_document();
} // namespace queen::settings
