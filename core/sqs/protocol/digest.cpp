#include "sqs/protocol/digest.hpp"

#include "base/assert.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>

namespace queen::sqs {
namespace {

using Buffer = std::array<unsigned char, EVP_MAX_MD_SIZE>;

// OpenSSL looks an algorithm up on every use unless it has been fetched, and that costs more than
// hashing a short message. The objects are kept until the program ends.

const EVP_MD* sha256_algorithm() {
    static const EVP_MD* const kAlgorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
    return kAlgorithm;
}

/// MD5 serves only as a checksum, so a FIPS configuration need not forbid it.
const EVP_MD* md5_algorithm() {
    static const EVP_MD* const kAlgorithm = EVP_MD_fetch(nullptr, "MD5", "-fips");
    return kAlgorithm;
}

std::string digest(const EVP_MD* algorithm, std::string_view bytes) {
    Buffer out{};
    unsigned size = 0;
    const int done = EVP_Digest(bytes.data(), bytes.size(), out.data(), &size, algorithm, nullptr);
    QUEEN_ASSERT(done == 1, "OpenSSL provides MD5 and SHA-256");
    return {out.begin(), out.begin() + size};
}

} // namespace

std::string md5(std::string_view bytes) {
    return digest(md5_algorithm(), bytes);
}

std::string sha256(std::string_view bytes) {
    return digest(sha256_algorithm(), bytes);
}

std::string hmac_sha256(std::string_view key, std::string_view bytes) {
    Buffer out{};
    unsigned size = 0;
    const auto* done =
        HMAC(sha256_algorithm(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), out.data(), &size);
    QUEEN_ASSERT(done != nullptr, "OpenSSL provides HMAC");
    return {out.begin(), out.begin() + size};
}

bool equal_in_constant_time(std::string_view a, std::string_view b) noexcept {
    return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

} // namespace queen::sqs
