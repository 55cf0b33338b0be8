// Encryption of payloads at rest.
//
// An encrypted payload is stored as an envelope: the JSON object {"encrypted","iv","authTag"}. Its
// values, in standard base64, are the AES-256-GCM ciphertext, a random 16-byte IV and the 16-byte
// tag. Only the first 12 bytes of the IV are the nonce. All 16 are stored because other brokers
// that implement the Queen MQ API read and write this format.
//
// Only the frame's flag marks a payload as an envelope. A payload that merely looks like one is the
// producer's data and is never decrypted. Otherwise anyone who may push and pop could decrypt an
// envelope that was copied out of the database.
#pragma once
#include "base/result.hpp"

#include <array>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen {

/// The broker's keys. The first one encrypts, and all of them decrypt. An envelope does not name
/// its key, so open() tries them in order, and the authentication tag shows which one is right.
/// Invariant: the keys are wiped with the object.
/// @thread any, concurrently
class Cipher {
public:
    /// @param key 64 hex digits, like each of `decryption_keys`
    /// @errors invalid_argument, without a digit of the key
    static Result<Cipher> from_hex(std::string_view key,
                                   std::span<const std::string> decryption_keys = {});

    Cipher(Cipher&& other) noexcept = default;
    Cipher& operator=(Cipher&&) = delete;
    ~Cipher();

    /// The envelope of a payload below 2 GiB, under a fresh nonce. A system that has no random
    /// bytes to give ends the program: whatever else it did would not be encryption.
    std::string seal(std::string_view payload) const;
    /// The payload of an envelope.
    /// @errors corrupt: not an envelope, encrypted with an unknown key, or modified
    Result<std::string> open(std::string_view envelope) const;
    /// Eleven characters that are equal for equal texts, and tell nothing else without the key.
    std::string digest(std::string_view text) const;

private:
    using Key = std::array<unsigned char, 32>;

    Cipher() = default;
    Result<void> add_key(std::string_view hex);

    std::vector<Key> keys_;
};

/// Returns a stored payload or value as clients see it. Every reader uses this function. It
/// decrypts only what is flagged as encrypted, and returns an empty payload as `null`.
/// @param encrypted the flag of the frame, or of the database column
/// @param cipher null if no key is configured
/// @param scratch holds the decrypted payload; each call reuses it
/// @errors undecryptable. Only a browser may show the envelope, and must flag it as such.
[[nodiscard]] Result<std::string_view> decrypt(std::string_view stored, bool encrypted,
                                               const Cipher* cipher, std::string& scratch);

} // namespace queen
