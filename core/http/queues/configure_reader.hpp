#pragma once
#include "broker/queues/queues.hpp"
#include "http/parsing/body_object.hpp"
#include "model/queue_options.hpp"

#include <string>
#include <string_view>

namespace queen::http {

inline constexpr std::size_t kMaxConfigureBodyBytes = std::size_t{1} << 20;

/// A checked configure request. `options_json` is what configure_queue takes: `mode`, `namespace`,
/// `task` and the options given; a null resets an option that would otherwise be kept.
struct Configuration {
    std::string queue; ///< may be empty
    std::string options_json;
    /// Only in the mode `declare`, where `options_json` has no `mode`, and is empty if the request
    /// has no `options`.
    std::optional<std::string> defaults_json{};
};

/// `option` names the invalid option; it is empty if the error is about something else.
struct ConfigurationError {
    Error error;
    std::string option;
    bool unreadable = false; ///< the body is not a JSON object
};

/// Validates the value of one option.
/// @return the JSON text to store
Result<std::string> read_queue_option(const QueueOption& option, BodyValue value, bool has_key);

/// Rejects unknown option names, wrong types and values out of range.
/// @param merges what a request without `mode` does
/// @param has_key whether the broker can encrypt
std::expected<Configuration, ConfigurationError>
read_configuration(std::string_view tenant, std::string_view body, bool merges, bool has_key);

/// Reads an optional number of milliseconds, from `min` to a year.
std::optional<std::chrono::milliseconds> read_period(BodyObject& fields, std::string_view name,
                                                     std::int64_t min);

/// Reads `worker` and `stopped`.
Declarer read_declarer(BodyObject& fields);

/// Invalid options do not fail this. They set the result's `error`, which becomes a condition.
Result<broker::WorkerDeclaration> read_worker_declaration(std::string_view tenant,
                                                          std::string_view body, bool has_key);

} // namespace queen::http
