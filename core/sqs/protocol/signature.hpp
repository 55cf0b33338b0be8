// AWS Signature Version 4.
#pragma once
#include "base/clock.hpp"
#include "http/server/message.hpp"
#include "sqs/protocol/error.hpp"

#include <chrono>
#include <optional>

namespace queen::sqs {

/// What a request says about its signature. Nothing in it has been verified.
struct Signature {
    std::string key_id;
    std::string day, region, service;             ///< the credential's scope
    std::string signed_headers;                   ///< names separated by semicolons
    std::string timestamp;                        ///< 20260102T030405Z
    std::string value;                            ///< in hex
    std::optional<std::chrono::seconds> lifetime; ///< of a presigned URL
};

/// Reads the Authorization header, or else the parameters of a presigned URL.
ApiResult<Signature> read_signature(const http::Request& request);

/// Checks that the secret's owner signed this request, with its host and action, around `now`.
ApiResult<void> verify_signature(const http::Request& request, const Signature& signature,
                                 std::string_view secret, WallTime now);

} // namespace queen::sqs
