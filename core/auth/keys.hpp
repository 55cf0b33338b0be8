// Verification keys and signature checks.
//
// Every key belongs to a family, and an algorithm works only with keys of its own family. A public
// RSA key, which anyone may know, therefore cannot be used as an HMAC secret. The algorithm `none`
// is not supported.
#pragma once
#include "base/result.hpp"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

struct evp_pkey_st;

namespace queen::auth {

/// The algorithms of RFC 7518 and RFC 8037 that tokens may be signed with.
enum class Algorithm {
    hs256,
    hs384,
    hs512,
    rs256,
    rs384,
    rs512,
    ps256,
    ps384,
    ps512,
    es256,
    es384,
    es512,
    eddsa
};
enum class Family { hmac, rsa, p256, p384, p521, ed25519 };

std::optional<Algorithm> algorithm_of(std::string_view name); ///< case-sensitive; nullopt: unknown
std::string_view name_of(Algorithm algorithm);
Family family_of(Algorithm algorithm);

/// A public key or an HMAC secret. Copies share the key material.
/// @thread any, concurrently
class Key {
public:
    static Key secret(std::string_view bytes);
    /// An RSA key of at least 2048 bits, an EC key on P-256, P-384 or P-521, or an Ed25519 key.
    /// @errors invalid_argument; the message never quotes the key. For text that does not parse, it
    /// is "invalid Ed public key PEM" or "invalid RSA public key PEM", chosen by the length of the
    /// text.
    static Result<Key> from_pem(std::string_view pem);
    static Result<Key> rsa(std::string_view modulus, std::string_view exponent); ///< big-endian
    static Result<Key> ed25519(std::string_view raw);                            ///< 32 bytes
    /// A point on the curve "P-256", "P-384" or "P-521", with big-endian coordinates.
    static Result<Key> ec(std::string_view curve_name, std::string_view x, std::string_view y);

    Family family() const noexcept { return family_; }
    /// Checks the signature of `text`. An HMAC is compared in constant time. Returns false if the
    /// algorithm belongs to another family.
    bool verifies(Algorithm algorithm, std::string_view text, std::string_view signature) const;

private:
    Key(Family family, std::shared_ptr<evp_pkey_st> key) : family_(family), key_(std::move(key)) {}

    Family family_;
    std::shared_ptr<evp_pkey_st> key_; ///< null for a secret
    std::shared_ptr<const std::string> secret_;
};

/// A key from a JSON Web Key Set (JWKS).
struct NamedKey {
    std::string id;                ///< "kid"; "" when it has none
    std::optional<Algorithm> only; ///< "alg": if set, the only algorithm allowed with this key
    Key key;
};

inline constexpr std::size_t kMaxSetKeys = 100;

/// Parses a JWKS (RFC 7517). As the standard recommends, it skips keys that are malformed, of an
/// unsupported type or not meant for signatures.
/// @errors invalid_argument: the text is not a key set, or the set has no usable key
Result<std::vector<NamedKey>> read_key_set(std::string_view json);

} // namespace queen::auth
