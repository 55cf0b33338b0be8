#pragma once
#include "base/json/json.hpp"

#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>

namespace queen::http {

class RequestCheck;

/// A JSON value in a request body, or the absence of one. It is a slice of the body, which must
/// outlive it. Children are found by scanning the slice, so memory use does not depend on the
/// body's structure. Each level of nesting costs one scan: do not recurse to a depth that the
/// client chooses.
///
///     for (const auto& child : value) { use(child.index, child.name, child.value); }
///
/// Invariant: bytes() is empty, or exactly one valid JSON value.
class BodyValue {
public:
    struct Child;
    class Iterator;
    enum class Escapes { keep, normalize };

    BodyValue() = default;

    /// Validates a whole body. With `check`, the same pass also collects the request's warnings.
    /// @errors invalid_argument
    static Result<BodyValue> parse(std::string_view text, RequestCheck* check = nullptr);
    /// Like parse(), but also rejects a body that is not an object.
    static Result<BodyValue> parse_object(std::string_view text, RequestCheck* check = nullptr);

    std::string_view bytes() const noexcept { return bytes_; } ///< as sent
    json::Kind kind() const noexcept;
    bool is(json::Kind wanted) const noexcept { return kind() == wanted; }
    bool exists() const noexcept { return !bytes_.empty(); }                  ///< true for null
    bool given() const noexcept { return exists() && bytes_.front() != 'n'; } ///< false for null

    std::string text() const; ///< the decoded string; empty for other kinds
    std::optional<bool> boolean() const noexcept;
    /// A whole number that fits, however it is written: 5, 5.0, 5e3.
    std::optional<std::int64_t> integer() const;
    /// Empty for other kinds, and for a number beyond the range of a double.
    std::optional<double> number() const noexcept;
    /// The JSON text without white space between tokens.
    std::string compact(Escapes escapes) const;

    /// The last member with this name. Scans the object; BodyObject finds many members in one scan.
    BodyValue operator[](std::string_view name) const;
    bool has_more_children_than(std::size_t limit) const;
    /// The members of an object or the elements of an array. Other kinds have no children.
    Iterator begin() const;
    static std::default_sentinel_t end() noexcept { return {}; }

private:
    explicit BodyValue(std::string_view bytes) : bytes_(bytes) {}

    std::string_view bytes_;
};

struct BodyValue::Child {
    std::size_t index = 0;
    std::string_view name; ///< of a member; valid until the iterator advances
    BodyValue value;
};

class BodyValue::Iterator {
public:
    explicit Iterator(BodyValue parent);
    Iterator(const Iterator&) = delete;
    Iterator& operator=(const Iterator&) = delete;

    const Child& operator*() const noexcept { return child_; }
    Iterator& operator++();
    bool operator==(std::default_sentinel_t /*end*/) const noexcept {
        return !child_.value.exists();
    }

private:
    void read_child();

    std::string_view rest_; ///< the text between the current child and the closing bracket
    bool named_ = false;
    std::string decoded_name_; ///< used only for a name with escapes
    Child child_;
};

} // namespace queen::http
