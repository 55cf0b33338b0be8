// The parts of a response that the key-value routes and transactions share.
#pragma once
#include "base/json/json.hpp"
#include "broker/kv/kv_op.hpp"

namespace queen::http::kv {

/// Adds the members of one of KvOutcome::results to the open object.
inline void write_result(json::Writer& writer, std::string_view result) {
    writer.raw(result.substr(1, result.size() - 2));
}

/// Adds the members that describe a conflict to the open object.
/// @param first_index the index of the request's first key-value operation
inline void write_conflict(json::Writer& writer, const broker::KvConflict& conflict,
                           std::size_t first_index) {
    writer.key("ok").boolean(false).key("reason").string("kv_precondition");
    writer.key("failedIndex").integer(static_cast<std::int64_t>(first_index + conflict.index));
    writer.key("kvReason").string(conflict.reason).key("version").integer(conflict.version);
    writer.key("value").raw(conflict.value);
}

} // namespace queen::http::kv
