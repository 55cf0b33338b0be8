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

tl::unexpected<Error> fail(Errc code, std::string_view message, std::string_view sqlstate) {
    return fail(Error(code, std::string(message), std::string(sqlstate)));
}

tl::unexpected<Error> fail(const Error& error) {
    return tl::unexpected<Error>(error);
}

tl::unexpected<Error> fail(Error&& error) noexcept {
    return tl::unexpected<Error>(std::move(error));
}

} // namespace queen
