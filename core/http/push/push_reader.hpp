#pragma once
#include "base/result.hpp"
#include "broker/produce/push.hpp"
#include "http/parsing/request_check.hpp"

#include <memory>
#include <string>
#include <string_view>

namespace queen::http {

using broker::kMaxPushItems;

/// Reads the body of a push in one pass. Every item needs a queue and a payload. Names and
/// transaction ids are validated and never truncated. Payloads are slices of `body`, so they keep
/// their exact bytes, and the request keeps `body` alive.
/// @errors invalid_argument, name_too_long, too_large; the message names the item by its index
Result<broker::PushRequest> read_push(std::string_view tenant,
                                      std::shared_ptr<const std::string> body,
                                      RequestCheck* check = nullptr);

} // namespace queen::http
