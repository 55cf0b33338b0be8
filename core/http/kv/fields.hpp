// The parts of validation that key-value and lock requests share.
#pragma once
#include "base/text/formatted.hpp"
#include "http/parsing/body_object.hpp"

#include <chrono>
#include <limits>
#include <span>
#include <vector>

namespace queen::http::kv {

inline constexpr std::size_t kMaxKeysPerCall = 4'096;
inline constexpr std::int64_t kMaxVersion = std::numeric_limits<std::int64_t>::max();

/// A validation error.
struct Rejection {
    std::string_view reason; ///< a constant, without the API's prefix `kv_` or `locks_`
    std::string detail;

    int status() const noexcept { return reason.ends_with("_too_large") ? 413 : 400; }
};

template <class T>
using Validated = std::expected<T, Rejection>;

/// The members of a request or of an operation, with the checks that apply to all of them.
/// @param reason is reported if the value is not a JSON object
BodyObject read_fields(const Result<BodyValue>& value, std::string_view reason);

/// An optional boolean.
bool read_flag(BodyObject& fields, std::string_view name);
std::int64_t read_integer(BodyObject& fields, std::string_view name, std::int64_t min,
                          std::int64_t max, std::string_view reason);
std::chrono::seconds read_ttl(BodyObject& fields);
/// @return the position of the member `op` in `names`
std::size_t read_op_name(BodyObject& fields, std::span<const std::string_view> names);

/// @return the value, or the first error in `fields`
template <class T>
Validated<T> finish(const BodyObject& fields, T value) {
    if (!fields.ok()) {
        return std::unexpected(Rejection{fields.reason(), fields.finish().error().message});
    }
    return value;
}

/// The array in `[...]` or `{"operations":[...]}`.
Validated<BodyValue> find_operations(std::string_view body, std::size_t max);

/// Calls `read(BodyObject&) -> Op` for each operation, and adds the position to an error.
template <class Op, class Read>
Validated<std::vector<Op>> read_operations(std::string_view body, std::size_t max, Read read) {
    const auto elements = find_operations(body, max);
    if (!elements) {
        return std::unexpected(elements.error());
    }
    std::vector<Op> ops;
    for (const auto& element : *elements) {
        BodyObject fields = read_fields(element.value, "bad_request");
        auto op = finish(fields, read(fields));
        if (!op) {
            const auto& [reason, detail] = op.error();
            return std::unexpected(
                Rejection{reason, formatted("operation {}: {}", element.index, detail)});
        }
        ops.push_back(std::move(*op));
    }
    return ops;
}

} // namespace queen::http::kv
