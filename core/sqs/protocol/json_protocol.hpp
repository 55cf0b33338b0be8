// The JSON 1.0 protocol.
#pragma once
#include "sqs/protocol/value.hpp"

namespace queen::sqs {

/// Reads a JSON object. A null counts as missing, and an empty text as an empty object.
ApiResult<Value> read_json(std::string_view text);

/// Omits the members that are empty lists or maps, as AWS does.
std::string write_json(const Value& value);
std::string write_json_error(const ApiError& error);

} // namespace queen::sqs
