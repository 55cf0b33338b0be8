// The filters that lists of jobs, retrying messages and dead letters share with their commands.
#pragma once
#include "broker/dead_letters/replay.hpp"
#include "broker/messages/selection.hpp"
#include "http/parsing/body_value.hpp"
#include "http/parsing/query.hpp"
#include "http/server/message.hpp"

#include <functional>

namespace queen::http {

enum class Selected { jobs, retrying, dead_letters, payloads };

Result<broker::JobSelection> read_selection(const Query& query, Selected subject);

/// Reads the body of a command on many. Ignoring a misspelled or null filter would select more than
/// the caller intended, so every member must be known. An empty body has none.
/// @param others the names of the members that are not filters, for `read_other`
Result<broker::JobSelection>
read_command(std::string_view body, Selected subject,
             std::initializer_list<std::string_view> others,
             const std::function<Result<void>(std::string_view name, BodyValue value)>& read_other);
/// The `limit` of such a command.
Result<std::int32_t> read_command_limit(BodyValue value);

/// @param changed the name of the count
Reply bulk_reply(const broker::BulkResult& result, std::string_view changed);

} // namespace queen::http
