#include "base/result.hpp"

namespace queen {

Error::Error() noexcept = default;
Error::Error(Errc error_code, std::string text, std::string state) noexcept
    : code(error_code), message(std::move(text)), sqlstate(std::move(state)) {}
Error::Error(const Error&) = default;
Error::Error(Error&&) noexcept = default;
Error& Error::operator=(const Error&) = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

std::unexpected<Error> fail(Errc code, std::string_view message, std::string_view sqlstate) {
    return fail(Error(code, std::string(message), std::string(sqlstate)));
}

std::unexpected<Error> fail(const Error& error) {
    return std::unexpected<Error>(error);
}

std::unexpected<Error> fail(Error&& error) noexcept {
    return std::unexpected<Error>(std::move(error));
}

} // namespace queen
