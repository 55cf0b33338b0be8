#pragma once
#include "base/errc.hpp"

#include <expected>
#include <string>
#include <string_view>
#include <utility>

namespace queen {

/// An expected failure as a value: one sentence for a person, a code for the program.
///
/// Every move and destruction of a Result has a branch for its Error. These functions are not
/// inline, so that the compiler does not repeat them in each of those branches.
struct Error {
    Error() noexcept;
    Error(Errc error_code, std::string text, std::string state = {}) noexcept;
    Error(const Error&);
    Error(Error&&) noexcept;
    Error& operator=(const Error&);
    Error& operator=(Error&&) noexcept;
    ~Error();

    Errc code = Errc::internal;
    std::string message;
    std::string sqlstate; ///< of the store, when it said one
};

template <class T>
using Result = std::expected<T, Error>;

std::unexpected<Error> fail(Errc code, std::string_view message, std::string_view sqlstate = {});
std::unexpected<Error> fail(const Error& error);
std::unexpected<Error> fail(Error&& error) noexcept;

} // namespace queen
