#pragma once
#include "settings/table.hpp"
#include "settings/yaml.hpp"

#include <span>

namespace queen::settings {

class Layers;

/// The options of the SQS API.
std::span<const Option> sqs_options();

/// Returns the valid entries of sqs.keys and reports the others to `layers`.
/// @param folder where relative `file:` references start
std::vector<SqsKey> read_sqs_keys(Layers& layers, const yaml::Node& list,
                                  const std::string& folder);

/// The JSON Schema of one entry.
extern const std::string_view kSqsKeySchema;

} // namespace queen::settings
