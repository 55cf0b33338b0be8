#pragma once
#include "http/parsing/body_events.hpp"

#include <queen/plugin/types.hpp>

#include <functional>
#include <initializer_list>
#include <vector>

namespace queen::http {

/// The members of one JSON object. Unlike json::Document it builds no tree, so it suits large
/// bodies: nested values stay slices of the text, which must outlive the object.
///
/// A null member counts as absent. An accessor that fails returns an empty value, and finish()
/// reports the first such error with the member's name.
class BodyObject {
public:
    /// Keeps the members listed in `names` and ignores the others.
    BodyObject(std::string_view json, std::initializer_list<std::string_view> names);

    const BodyField& operator[](std::string_view name) const;
    std::string string(std::string_view name);   ///< empty if absent
    std::string required(std::string_view name); ///< a string that is not empty
    Uuid uuid(std::string_view name);            ///< required
    bool boolean(std::string_view name, bool fallback);
    std::optional<double> number(std::string_view name);
    /// Reads the elements of an array in order, up to the first error.
    void each(std::string_view name, std::size_t max_elements,
              const std::function<Result<void>(const BodyField&)>& read);

    void reject(std::string message, Errc code = Errc::invalid_argument);
    /// Returns the value of a result, or records its error.
    template <class T>
    T check(Result<T> result) {
        if (!result) {
            reject(result.error().message, result.error().code);
            return T();
        }
        if constexpr (!std::is_void_v<T>) {
            return std::move(*result);
        }
    }

    Result<void> finish() const { return status_; }
    template <class T>
    Result<T> finish(T value) const {
        return status_.map([&] { return std::move(value); });
    }

private:
    std::vector<std::pair<std::string_view, BodyField>> members_;
    Result<void> status_;
};

} // namespace queen::http
