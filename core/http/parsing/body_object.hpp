#pragma once
#include "http/parsing/body_value.hpp"

#include <queen/plugin/types.hpp>

#include <functional>
#include <initializer_list>
#include <vector>

namespace queen::http {

/// Reads the members of one JSON object and keeps the first validation error, so a reader runs from
/// top to bottom and checks once, with finish(). An accessor that fails returns an empty value.
///
/// A null member counts as absent. If a name is repeated, the last member counts. The body must
/// outlive the object.
class BodyObject {
public:
    /// The members that may be read. Others are skipped, which bounds the memory for any body.
    using Names = std::initializer_list<std::string_view>;

    /// Reads a whole body, and validates its syntax.
    BodyObject(std::string_view body, Names names) : BodyObject(BodyValue::parse(body), names) {}
    /// Reads a value of a validated body, or starts with the error.
    /// @param other receives each member that is not listed
    BodyObject(const Result<BodyValue>& value, Names names,
               const std::function<void(std::string_view name, BodyValue value)>& other = {});

    BodyValue operator[](std::string_view name) const;
    std::string string(std::string_view name);   ///< empty if absent
    std::string required(std::string_view name); ///< a string that is not empty
    Uuid uuid(std::string_view name);            ///< required
    bool boolean(std::string_view name, bool fallback);
    std::optional<double> number(std::string_view name);
    /// Reads the elements of an optional array in order, up to the first error.
    void each(std::string_view name, std::size_t max_elements,
              const std::function<Result<void>(BodyValue)>& read);

    void reject(std::string message, Errc code = Errc::invalid_argument);
    /// For the routes whose errors have a `reason` field. @param reason a constant
    void reject_as(std::string_view reason, std::string message,
                   Errc code = Errc::invalid_argument);
    /// Returns the value of a result, or records its error.
    template <class T>
    T check(Result<T> result, std::string_view reason = {}) {
        if (!result) {
            reject_as(reason, std::move(result.error().message), result.error().code);
            return T();
        }
        if constexpr (!std::is_void_v<T>) {
            return std::move(*result);
        }
    }

    bool ok() const noexcept { return status_.has_value(); }
    /// The reason of the first error; empty if it has none.
    std::string_view reason() const noexcept { return reason_; }
    Result<void> finish() const { return status_; }
    template <class T>
    Result<T> finish(T value) const {
        return status_.transform([&] { return std::move(value); });
    }

private:
    std::vector<std::pair<std::string_view, BodyValue>> members_;
    Result<void> status_;
    std::string_view reason_;
};

} // namespace queen::http
