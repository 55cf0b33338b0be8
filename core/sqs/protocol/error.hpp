// The errors of the SQS API.
#pragma once
#include "base/task.hpp"

#include <string>
#include <string_view>

namespace queen::sqs {

/// SDKs choose the exception class by `shape` and report `code`, so both must be those of AWS.
struct ErrorType {
    std::string_view shape;
    std::string_view code;
    int status = 400;

    bool caused_by_sender() const noexcept { return status < 500; }
};

#define QUEEN_SQS_ERROR(name, ...)                                                                 \
    inline constexpr ErrorType k##name {                                                           \
        #name, __VA_ARGS__                                                                         \
    }
#define QUEEN_SQS_PREFIXED_ERROR(name, status)                                                     \
    QUEEN_SQS_ERROR(name, "AWS.SimpleQueueService." #name, status)

QUEEN_SQS_PREFIXED_ERROR(BatchEntryIdsNotDistinct, 400);
QUEEN_SQS_PREFIXED_ERROR(BatchRequestTooLong, 400);
QUEEN_SQS_PREFIXED_ERROR(EmptyBatchRequest, 400);
QUEEN_SQS_PREFIXED_ERROR(InvalidBatchEntryId, 400);
QUEEN_SQS_PREFIXED_ERROR(PurgeQueueInProgress, 403);
QUEEN_SQS_PREFIXED_ERROR(QueueDeletedRecently, 400);
QUEEN_SQS_PREFIXED_ERROR(TooManyEntriesInBatchRequest, 400);
QUEEN_SQS_PREFIXED_ERROR(UnsupportedOperation, 400);
QUEEN_SQS_ERROR(QueueDoesNotExist, "AWS.SimpleQueueService.NonExistentQueue");
QUEEN_SQS_ERROR(QueueNameExists, "QueueAlreadyExists");
QUEEN_SQS_ERROR(InvalidAction, "InvalidAction");
QUEEN_SQS_ERROR(InvalidAttributeName, "InvalidAttributeName");
QUEEN_SQS_ERROR(InvalidAttributeValue, "InvalidAttributeValue");
QUEEN_SQS_ERROR(InvalidMessageContents, "InvalidMessageContents");
QUEEN_SQS_ERROR(MalformedQueryString, "MalformedQueryString");
QUEEN_SQS_ERROR(ReceiptHandleIsInvalid, "ReceiptHandleIsInvalid");
QUEEN_SQS_ERROR(InvalidClientTokenId, "InvalidClientTokenId", 403);
QUEEN_SQS_ERROR(SignatureDoesNotMatch, "SignatureDoesNotMatch", 403);
QUEEN_SQS_ERROR(RequestThrottled, "RequestThrottled", 403);
QUEEN_SQS_ERROR(InternalFailure, "InternalFailure", 500);
QUEEN_SQS_ERROR(ServiceUnavailable, "ServiceUnavailable", 503);

#undef QUEEN_SQS_PREFIXED_ERROR
#undef QUEEN_SQS_ERROR

inline constexpr ErrorType kInvalidParameterValue{"InvalidParameterValueException",
                                                  "InvalidParameterValue"};
inline constexpr ErrorType kMissingParameter{"MissingRequiredParameterException",
                                             "MissingParameter"};
inline constexpr ErrorType kMalformedInput{"SerializationException", "MalformedInput"};
inline constexpr ErrorType kResourceNotFound{"ResourceNotFoundException",
                                             "ResourceNotFoundException", 404};
inline constexpr ErrorType kUnknownOperation{"UnknownOperationException", "UnknownOperation", 404};
inline constexpr ErrorType kAccessDenied{"AccessDeniedException", "AccessDenied", 403};
inline constexpr ErrorType kIncompleteSignature{"IncompleteSignatureException",
                                                "IncompleteSignature"};
inline constexpr ErrorType kMissingAuthentication{"MissingAuthenticationTokenException",
                                                  "MissingAuthenticationToken", 403};

struct ApiError {
    ApiError(const ErrorType& error_type, std::string text)
        : type(&error_type), message(std::move(text)) {}
    /// Translates an error of the engine. It is implicit, so that QUEEN_TRY passes one on.
    ApiError(Error error);

    bool is(const ErrorType& other) const noexcept { return type == &other; }

    const ErrorType* type;
    std::string message;
};

template <class T>
using ApiResult = std::expected<T, ApiError>;

ApiError no_such_queue();
ApiError missing_parameter(std::string_view name);
/// "Value V for parameter NAME is invalid. Reason: REASON"
ApiError invalid_value(std::string_view name, std::string_view value, std::string_view reason);
/// A client's text for an error message, shortened if it is long.
std::string excerpt(std::string_view text);

} // namespace queen::sqs

namespace queen {

inline std::unexpected<sqs::ApiError> fail(sqs::ApiError error) {
    return std::unexpected<sqs::ApiError>(std::move(error));
}
inline std::unexpected<sqs::ApiError> fail(const sqs::ErrorType& type, std::string message) {
    return fail(sqs::ApiError(type, std::move(message)));
}

} // namespace queen
