// Requests and responses as trees, in the shape of the JSON protocol.
#pragma once
#include "sqs/protocol/error.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

namespace queen::sqs {

using StringMap = std::map<std::string, std::string, std::less<>>;

struct Value {
    /// A map is an object. In a Query request, every scalar is a string.
    enum class Kind { object, list, string, literal };

    bool is_scalar() const noexcept { return kind == Kind::string || kind == Kind::literal; }
    /// The last member with this name, or null.
    const Value* find(std::string_view member) const noexcept;

    // Each of these appends a member or, without a name, an element. The next call invalidates the
    // reference that the last one returned.
    Value& add(std::string_view member, Kind member_kind);
    void add_string(std::string_view member, std::string value);
    void add_number(std::string_view member, std::int64_t value);
    void add_boolean(std::string_view member, bool value);
    void add_map(std::string_view member, const StringMap& map);

    std::string name{};
    Kind kind = Kind::object;
    std::string text{}; ///< of a string; or the JSON of a number or boolean
    std::vector<Value> children{};
};

/// Reads the members of an object, and keeps the first error. A missing or invalid member reads as
/// empty, so the caller checks status() once, at the end.
class Input {
public:
    explicit Input(const Value& object) : object_(object) {}

    std::optional<std::string_view> string(std::string_view name);
    /// Rejects a missing or empty string.
    std::string_view required(std::string_view name);
    /// @param reason for a value out of range; by default, "Must be between MIN and MAX."
    std::optional<std::int64_t> integer(std::string_view name, std::int64_t min, std::int64_t max,
                                        std::string_view reason = {});
    std::span<const Value> children(std::string_view name, Value::Kind kind);
    std::vector<std::string_view> strings(std::string_view name);
    StringMap string_map(std::string_view name);

    void reject(ApiError error);
    void check(ApiResult<void> result);
    ApiResult<void> status() const;

private:
    void reject_type(std::string_view name);

    const Value& object_;
    std::optional<ApiError> error_;
};

} // namespace queen::sqs
