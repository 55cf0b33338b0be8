// Short-lived state that all brokers share. It is in the key-value store, which expires it.
#pragma once
#include "broker/engine.hpp"
#include "sqs/protocol/value.hpp"

#include <chrono>

namespace queen::sqs {

inline constexpr std::string_view kStateNamespace = "queen-sqs";

Task<Result<void>> put_state(broker::Engine& engine, std::string_view tenant, std::string key,
                             const Value& value, std::chrono::seconds lifetime);
Task<Result<std::optional<Value>>> get_state(broker::Engine& engine, std::string_view tenant,
                                             std::string key);

} // namespace queen::sqs
