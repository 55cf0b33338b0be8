// Describes the options of a queue to the user.
#pragma once
#include "base/json/json.hpp"
#include "cli/text_table.hpp"

#include <set>
#include <string>
#include <vector>

namespace queen::ctl {

/// Adds one row per option, and marks the values that have no effect, and their sources.
/// @param queue the response of the queue details or of configure
void add_option_rows(TextTable& table, json::Value queue);

/// The options and labels that a replacing configure would change although they are not in
/// `given`, each as "retryLimit: 5 -> 3".
/// @param queue the response of the queue details
std::vector<std::string> resets_of(json::Value queue, const std::set<std::string>& given);

} // namespace queen::ctl
