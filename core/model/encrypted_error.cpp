#include "model/encrypted_error.hpp"

#include "base/json/json.hpp"

namespace queen {

std::string encrypt_error(const ErrorParts& error, const Cipher& cipher) {
    std::string stored(kEncryptedError);
    for (const std::string& field : {error.place, cipher.digest(error.text),
                                     cipher.digest(error.head), cipher.digest(error.signature)}) {
        stored += field + '\001';
    }
    // With the mark inside it too, no envelope of a payload can pass for an error.
    return stored + cipher.seal(std::string(kEncryptedError) + error.text);
}

std::optional<std::string> decrypt_error(std::string_view stored, const Cipher* cipher) {
    if (!stored.starts_with(kEncryptedError)) {
        return std::string(stored);
    }
    const std::string_view envelope = stored.substr(stored.rfind('\001') + 1);
    const std::string opened = cipher != nullptr ? cipher->open(envelope).value_or("") : "";
    return opened.starts_with(kEncryptedError)
               ? std::optional(opened.substr(kEncryptedError.size()))
               : std::nullopt;
}

std::string readable_error(std::string_view stored, const Cipher* cipher) {
    return decrypt_error(stored, cipher).value_or("no configured key decrypts this error");
}

std::string with_readable_errors(std::string jsonb, const Cipher* cipher) {
    // Inside a string, these quotes would be escaped. An envelope ends the error.
    constexpr std::string_view kBefore = R"(": )", kStart = R"(": "\u0001encrypted\u0001)";
    constexpr std::string_view kEnd = R"(\"}")";
    std::string readable;
    std::size_t done = 0;
    for (std::size_t at = jsonb.find(kStart); at != std::string::npos;
         at = jsonb.find(kStart, done)) {
        const std::size_t first = at + kBefore.size();
        const std::size_t last = jsonb.find(kEnd, jsonb.find("authTag", first));
        if (last == std::string::npos) {
            break;
        }
        readable.append(jsonb, done, first - done);
        done = last + kEnd.size();
        const auto error =
            json::Document::parse(std::string_view(jsonb).substr(first, done - first));
        readable +=
            json::quoted(readable_error(error ? error->root().string() : kEncryptedError, cipher));
    }
    return done == 0 ? std::move(jsonb) : readable.append(jsonb, done);
}

} // namespace queen
