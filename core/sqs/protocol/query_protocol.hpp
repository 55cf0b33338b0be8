// The Query protocol: form parameters in, XML out, or JSON for a client that asks for it.
#pragma once
#include "sqs/protocol/value.hpp"

#include <utility>

namespace queen::sqs {

using Form = std::vector<std::pair<std::string, std::string>>;

/// Decodes a query string or a form body. The results may not be UTF-8.
ApiResult<Form> parse_form(std::string_view text);

/// Gives the parameters the shape that they have in the JSON protocol. `Action` stays a member.
ApiResult<Value> read_form(Form form);

std::string write_xml(std::string_view action, const Value& result, std::string_view request_id);
std::string write_xml_error(const ApiError& error, std::string_view request_id);

/// The XML document's envelope, as JSON.
std::string write_query_json(std::string_view action, Value result, std::string_view request_id);
std::string write_query_json_error(const ApiError& error, std::string_view request_id);

} // namespace queen::sqs
