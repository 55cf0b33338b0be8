// The parts of validation that key-value and lock requests share.
#pragma once
#include "http/parsing/body_events.hpp"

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
using Validated = tl::expected<T, Rejection>;

/// The direct children of a JSON object or array. Nested values remain slices of the text, so
/// memory use does not depend on their structure.
struct Children {
    json::Kind kind = json::Kind::missing; ///< object, array, or missing for a scalar
    std::vector<std::pair<std::string, BodyField>> items; ///< array elements have no name
};

/// @errors invalid_argument for invalid JSON; too_large for more than `max` children
Result<Children> split(std::string_view text, std::size_t max);

/// Reads the members of one JSON object and keeps the first validation error. After an error, the
/// accessors return placeholders. The text must outlive the object.
class Fields {
public:
    /// @param reason is reported if the text is not a JSON object
    Fields(std::string_view text, std::string_view reason);

    const BodyField& operator[](std::string_view name) const;
    /// Unlike BodyField::given, this is also true for null.
    bool has(std::string_view name) const { return !(*this)[name].bytes.empty(); }

    /// An optional boolean.
    bool flag(std::string_view name);
    std::int64_t integer(std::string_view name, std::int64_t min, std::int64_t max,
                         std::string_view reason);
    std::chrono::seconds ttl();
    /// @return the position of the member `op` in `names`
    std::size_t op(std::span<const std::string_view> names);

    void reject(std::string_view reason, std::string detail);

    /// @return the value, or the first error
    template <class T>
    Validated<T> result(T value) const {
        if (rejection_) {
            return tl::unexpected(*rejection_);
        }
        return value;
    }

private:
    Children members_;
    std::optional<Rejection> rejection_;
};

/// The elements of `[...]` or `{"operations":[...]}`.
Validated<Children> split_operations(std::string_view body, std::size_t max);

/// Calls `read(Fields&) -> Op` for each operation, and adds the position to an error.
template <class Op, class Read>
Validated<std::vector<Op>> read_operations(std::string_view body, std::size_t max, Read read) {
    const auto elements = split_operations(body, max);
    if (!elements) {
        return tl::unexpected(elements.error());
    }
    std::vector<Op> ops;
    for (const auto& element : elements->items) {
        Fields fields(element.second.bytes, "bad_request");
        auto op = fields.result(read(fields));
        if (!op) {
            const auto& [reason, detail] = op.error();
            return tl::unexpected(
                Rejection{reason, "operation " + std::to_string(ops.size()) + ": " + detail});
        }
        ops.push_back(std::move(*op));
    }
    return ops;
}

bool is_number(const BodyField& field) noexcept;

} // namespace queen::http::kv
