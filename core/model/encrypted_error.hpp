// The stored form of an error in an encrypted queue. sql/functions/common/errors.sql describes it.
#pragma once
#include "model/encryption.hpp"

#include <optional>

namespace queen {

/// Begins an encrypted error. No name and no error from a client can begin with it.
inline constexpr std::string_view kEncryptedError = "\001encrypted\001";

/// What PostgreSQL derives from the text of an error, in order to select and group errors.
struct ErrorParts {
    std::string text; ///< the part that is kept
    std::string place, head, signature;
};

std::string encrypt_error(const ErrorParts& error, const Cipher& cipher);
/// Returns the text of any stored error, or nullopt if no key decrypts it.
/// @param cipher null if no key is configured
std::optional<std::string> decrypt_error(std::string_view stored, const Cipher* cipher);
/// Like decrypt_error(), with a sentence that says so in place of a text that is out of reach.
std::string readable_error(std::string_view stored, const Cipher* cipher);
/// Applies readable_error() to the members of a jsonb document that has no payload or result.
std::string with_readable_errors(std::string jsonb, const Cipher* cipher);

} // namespace queen
