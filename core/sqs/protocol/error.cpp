#include "sqs/protocol/error.hpp"

namespace queen::sqs {
namespace {

const ErrorType& type_of(Errc code) noexcept {
    switch (code) {
    case Errc::invalid_argument:
    case Errc::name_too_long:
    case Errc::too_large:
    case Errc::bad_body:
    case Errc::conflict:
        return kInvalidParameterValue;
    case Errc::forbidden:
        return kAccessDenied;
    case Errc::not_found:
        return kQueueDoesNotExist;
    case Errc::unsupported:
        return kUnsupportedOperation;
    case Errc::overloaded:
        return kRequestThrottled;
    case Errc::unavailable:
    case Errc::timeout:
    case Errc::transient:
    case Errc::shutting_down:
    case Errc::undecryptable:
        return kServiceUnavailable;
    case Errc::store_failed:
    case Errc::corrupt:
    case Errc::internal:
        break;
    }
    return kInternalFailure;
}

} // namespace

ApiError::ApiError(Error error) : type(&type_of(error.code)), message(std::move(error.message)) {}

ApiError no_such_queue() {
    return {kQueueDoesNotExist, "The specified queue does not exist."};
}

ApiError missing_parameter(std::string_view name) {
    return {kMissingParameter, "The request must contain the parameter " + std::string(name) + "."};
}

ApiError invalid_value(std::string_view name, std::string_view value, std::string_view reason) {
    return {kInvalidParameterValue, "Value " + excerpt(value) + " for parameter " +
                                        std::string(name) +
                                        " is invalid. Reason: " + std::string(reason)};
}

std::string excerpt(std::string_view text) {
    constexpr std::size_t kMaxBytes = 300;
    return text.size() <= kMaxBytes ? std::string(text)
                                    : std::string(text.substr(0, kMaxBytes)) + "...";
}

} // namespace queen::sqs
