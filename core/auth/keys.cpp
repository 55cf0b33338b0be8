#include "auth/keys.hpp"

#include "auth/openssl.hpp"
#include "base/assert.hpp"
#include "base/json/json.hpp"
#include "base/text/base64.hpp"
#include "base/text/formatted.hpp"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <utility>

namespace queen::auth {
namespace {

struct Scheme {
    std::string_view name;
    Algorithm algorithm;
    Family family;
    const EVP_MD* (*digest)(); ///< null if the algorithm does its own hashing
    bool pss = false;          ///< otherwise RSA uses PKCS #1 v1.5 padding
};
constexpr std::array kSchemes{
    Scheme{"HS256", Algorithm::hs256, Family::hmac, EVP_sha256},
    Scheme{"HS384", Algorithm::hs384, Family::hmac, EVP_sha384},
    Scheme{"HS512", Algorithm::hs512, Family::hmac, EVP_sha512},
    Scheme{"RS256", Algorithm::rs256, Family::rsa, EVP_sha256},
    Scheme{"RS384", Algorithm::rs384, Family::rsa, EVP_sha384},
    Scheme{"RS512", Algorithm::rs512, Family::rsa, EVP_sha512},
    Scheme{"PS256", Algorithm::ps256, Family::rsa, EVP_sha256, true},
    Scheme{"PS384", Algorithm::ps384, Family::rsa, EVP_sha384, true},
    Scheme{"PS512", Algorithm::ps512, Family::rsa, EVP_sha512, true},
    Scheme{"ES256", Algorithm::es256, Family::p256, EVP_sha256},
    Scheme{"ES384", Algorithm::es384, Family::p384, EVP_sha384},
    Scheme{"ES512", Algorithm::es512, Family::p521, EVP_sha512},
    Scheme{"EdDSA", Algorithm::eddsa, Family::ed25519, nullptr},
};

const Scheme& scheme_of(Algorithm algorithm) {
    return *std::ranges::find(kSchemes, algorithm, &Scheme::algorithm);
}

struct Curve {
    std::string_view name, openssl_name;
    Family family;
    std::size_t bytes; ///< size of a coordinate, and of each half of a signature
};
constexpr std::array kCurves{
    Curve{"P-256", SN_X9_62_prime256v1, Family::p256, 32},
    Curve{"P-384", SN_secp384r1, Family::p384, 48},
    Curve{"P-521", SN_secp521r1, Family::p521, 66},
};

/// The minimum of RFC 7518, 3.3. Shorter keys can be factored.
constexpr int kMinRsaBits = 2048;
constexpr std::size_t kEd25519Bytes = 32;

using Number = std::unique_ptr<BIGNUM, With<BN_free>>;
using Builder = std::unique_ptr<OSSL_PARAM_BLD, With<OSSL_PARAM_BLD_free>>;
using Params = std::unique_ptr<OSSL_PARAM, With<OSSL_PARAM_free>>;
using KeyContext = std::unique_ptr<EVP_PKEY_CTX, With<EVP_PKEY_CTX_free>>;
using DigestContext = std::unique_ptr<EVP_MD_CTX, With<EVP_MD_CTX_free>>;

std::shared_ptr<EVP_PKEY> shared(EVP_PKEY* key) {
    return {key, With<EVP_PKEY_free>{}};
}

const unsigned char* bytes_of(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

Number number_of(std::string_view big_endian) {
    return Number(BN_bin2bn(bytes_of(big_endian), static_cast<int>(big_endian.size()), nullptr));
}

const EVP_MD* digest_of(Algorithm algorithm) {
    const auto digest = scheme_of(algorithm).digest;
    return digest != nullptr ? digest() : nullptr;
}

/// Null if the parameters do not describe a valid public key of this type.
std::shared_ptr<EVP_PKEY> public_key(const char* type, const Builder& builder) {
    const KeyContext context(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
    const Params params(OSSL_PARAM_BLD_to_param(builder.get()));
    EVP_PKEY* key = nullptr;
    const bool valid =
        context && params && EVP_PKEY_fromdata_init(context.get()) == 1 &&
        EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, params.get()) == 1;
    return valid ? shared(key) : nullptr;
}

/// A token holds an ECDSA signature as two fixed-size numbers (RFC 7518, 3.4). OpenSSL expects DER.
std::string ecdsa_to_der(std::string_view signature) {
    const std::unique_ptr<ECDSA_SIG, With<ECDSA_SIG_free>> pair(ECDSA_SIG_new());
    Number r = number_of(signature.substr(0, signature.size() / 2));
    Number s = number_of(signature.substr(signature.size() / 2));
    QUEEN_ASSERT(pair && r && s, "OpenSSL got no memory for a signature");
    ECDSA_SIG_set0(pair.get(), r.release(), s.release());
    std::string der(static_cast<std::size_t>(i2d_ECDSA_SIG(pair.get(), nullptr)), '\0');
    auto* out = reinterpret_cast<unsigned char*>(der.data());
    i2d_ECDSA_SIG(pair.get(), &out);
    return der;
}

bool use_pss(EVP_PKEY_CTX* context) {
    return EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) > 0 &&
           EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST) > 0;
}

bool hmac_fits(Algorithm algorithm, const std::string& secret, std::string_view text,
               std::string_view signature) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> mac;
    unsigned int size = 0;
    const bool made = HMAC(digest_of(algorithm), secret.data(), static_cast<int>(secret.size()),
                           bytes_of(text), text.size(), mac.data(), &size) != nullptr;
    return made && signature.size() == size &&
           CRYPTO_memcmp(mac.data(), signature.data(), size) == 0;
}

bool signature_fits(Algorithm algorithm, EVP_PKEY* key, std::string_view text,
                    std::string_view signature) {
    const DigestContext context(EVP_MD_CTX_new());
    QUEEN_ASSERT(context != nullptr, "OpenSSL got no memory for a digest's context");
    EVP_PKEY_CTX* options = nullptr; // owned by the context
    const bool fits =
        EVP_DigestVerifyInit(context.get(), &options, digest_of(algorithm), nullptr, key) == 1 &&
        (!scheme_of(algorithm).pss || use_pss(options)) &&
        EVP_DigestVerify(context.get(), bytes_of(signature), signature.size(), bytes_of(text),
                         text.size()) == 1;
    if (!fits) {
        ERR_clear_error(); // or the thread's next OpenSSL caller, such as libpq, would see it
    }
    return fits;
}

std::unexpected<Error> unfit(std::string_view why) {
    ERR_clear_error();
    return fail(Errc::invalid_argument, why);
}

bool big_enough(const EVP_PKEY* key) {
    return EVP_PKEY_get_bits(key) >= kMinRsaBits;
}

std::string short_rsa(const EVP_PKEY* key) {
    return formatted("an RSA key of {} bits is too short; allowed: at least {}",
                     EVP_PKEY_get_bits(key), kMinRsaBits);
}

/// Returns nullopt if the key is malformed or of an unsupported type.
std::optional<Key> read_key(const json::Value& jwk) {
    const std::string_view kind = jwk["kty"].string();
    if (kind == "RSA") {
        const auto modulus = from_base64url(jwk["n"].string());
        const auto exponent = from_base64url(jwk["e"].string());
        const auto key = modulus && exponent ? Key::rsa(*modulus, *exponent)
                                             : Result<Key>(fail(Errc::invalid_argument, ""));
        return key ? std::optional(*key) : std::nullopt;
    }
    if (kind == "EC") {
        const auto key =
            Key::ec(jwk["crv"].string(), from_base64url(jwk["x"].string()).value_or(""),
                    from_base64url(jwk["y"].string()).value_or(""));
        return key ? std::optional(*key) : std::nullopt;
    }
    if (kind == "OKP" && jwk["crv"].string() == "Ed25519") {
        const auto raw = from_base64url(jwk["x"].string());
        const auto key = raw ? Key::ed25519(*raw) : Result<Key>(fail(Errc::invalid_argument, ""));
        return key ? std::optional(*key) : std::nullopt;
    }
    return std::nullopt; // includes "oct": a shared secret must not come from a public key set
}

} // namespace

std::optional<Algorithm> algorithm_of(std::string_view name) {
    const auto* scheme = std::ranges::find(kSchemes, name, &Scheme::name);
    return scheme != kSchemes.end() ? std::optional(scheme->algorithm) : std::nullopt;
}

std::string_view name_of(Algorithm algorithm) {
    return scheme_of(algorithm).name;
}

Family family_of(Algorithm algorithm) {
    return scheme_of(algorithm).family;
}

Key Key::secret(std::string_view bytes) {
    Key key(Family::hmac, nullptr);
    key.secret_ = std::shared_ptr<const std::string>(new std::string(bytes), [](std::string* text) {
        OPENSSL_cleanse(text->data(), text->size());
        delete text;
    });
    return key;
}

Result<Key> Key::from_pem(std::string_view pem) {
    const Bio bio = memory_bio(pem);
    const auto key = shared(PEM_read_bio_PUBKEY(bio.get(), nullptr, no_passphrase, nullptr));
    if (!key) {
        return unfit(
            pem.contains("PRIVATE KEY")
                ? "this is a private key; provide the public key in PEM format (BEGIN PUBLIC KEY)"
            : pem.size() < 200 ? "invalid Ed public key PEM" // an Ed key has about 110 bytes
                               : "invalid RSA public key PEM");
    }
    if (EVP_PKEY_is_a(key.get(), "RSA")) {
        return big_enough(key.get()) ? Result<Key>(Key(Family::rsa, key))
                                     : unfit(short_rsa(key.get()));
    }
    if (EVP_PKEY_is_a(key.get(), "ED25519")) {
        return Key(Family::ed25519, key);
    }
    std::array<char, 64> group{};
    EVP_PKEY_get_group_name(key.get(), group.data(), group.size(), nullptr);
    const auto* curve =
        std::ranges::find(kCurves, std::string_view(group.data()), &Curve::openssl_name);
    if (curve != kCurves.end()) {
        return Key(curve->family, key);
    }
    return unfit(
        "the public key type is not supported; allowed: RSA, Ed25519, P-256, P-384, P-521");
}

Result<Key> Key::rsa(std::string_view modulus, std::string_view exponent) {
    const Number n = number_of(modulus);
    const Number e = number_of(exponent);
    const Builder builder(OSSL_PARAM_BLD_new());
    const bool built = n && e && builder &&
                       OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, n.get()) == 1 &&
                       OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, e.get()) == 1;
    const auto key = built ? public_key("RSA", builder) : nullptr;
    if (!key) {
        return unfit("invalid RSA key");
    }
    return big_enough(key.get()) ? Result<Key>(Key(Family::rsa, key)) : unfit(short_rsa(key.get()));
}

Result<Key> Key::ec(std::string_view curve_name, std::string_view x, std::string_view y) {
    const auto* curve = std::ranges::find(kCurves, curve_name, &Curve::name);
    if (curve == kCurves.end() || std::max(x.size(), y.size()) > curve->bytes) {
        return unfit("invalid EC key");
    }
    std::string point(1, POINT_CONVERSION_UNCOMPRESSED);
    for (const std::string_view coordinate : {x, y}) { // tolerate missing leading zeros
        point.append(curve->bytes - coordinate.size(), '\0').append(coordinate);
    }
    const Builder builder(OSSL_PARAM_BLD_new());
    const bool built = builder &&
                       OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME,
                                                       curve->openssl_name.data(),
                                                       curve->openssl_name.size()) == 1 &&
                       OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY,
                                                        point.data(), point.size()) == 1;
    const auto key = built ? public_key("EC", builder) : nullptr;
    return key ? Result<Key>(Key(curve->family, key)) : unfit("invalid EC key");
}

Result<Key> Key::ed25519(std::string_view raw) {
    if (raw.size() != kEd25519Bytes) {
        return unfit("an Ed25519 key must have 32 bytes");
    }
    const auto key =
        shared(EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, bytes_of(raw), raw.size()));
    return key ? Result<Key>(Key(Family::ed25519, key)) : unfit("invalid Ed25519 key");
}

bool Key::verifies(Algorithm algorithm, std::string_view text, std::string_view signature) const {
    if (family_of(algorithm) != family_) {
        return false;
    }
    if (const auto* curve = std::ranges::find(kCurves, family_, &Curve::family);
        curve != kCurves.end()) {
        return signature.size() == 2 * curve->bytes &&
               signature_fits(algorithm, key_.get(), text, ecdsa_to_der(signature));
    }
    return family_ == Family::hmac ? hmac_fits(algorithm, *secret_, text, signature)
                                   : signature_fits(algorithm, key_.get(), text, signature);
}

Result<std::vector<NamedKey>> read_key_set(std::string_view json) {
    const auto document = json::Document::parse(json);
    const json::Value list = document ? document->root()["keys"] : json::Value();
    if (!list.is(json::Kind::array)) {
        return fail(Errc::invalid_argument, "the response is not a JSON Web Key Set");
    }
    std::vector<NamedKey> keys;
    for (std::size_t i = 0; i < list.size() && keys.size() < kMaxSetKeys; ++i) {
        const json::Value jwk = list.at(i);
        const json::Value use = jwk["use"];
        const json::Value algorithm = jwk["alg"];
        const auto only = algorithm_of(algorithm.string());
        const auto key = read_key(jwk);
        const bool for_signatures = use.is(json::Kind::missing) || use.string() == "sig";
        const bool known = algorithm.is(json::Kind::missing) || only.has_value();
        if (!key || !for_signatures || !known || (only && family_of(*only) != key->family())) {
            continue;
        }
        keys.push_back({std::string(jwk["kid"].string()), only, *key});
    }
    if (keys.empty()) {
        return fail(Errc::invalid_argument, "the key set has no usable key; allowed: RSA of 2048 "
                                            "bits or more, Ed25519, P-256, P-384, P-521");
    }
    return keys;
}

} // namespace queen::auth
