#pragma once
#include "model/encryption.hpp"

#include <optional>
#include <string>

namespace queen::broker {

/// @param cipher null: an encrypted value stays its envelope
inline void decrypt_value(std::string& value, bool encrypted, const Cipher* cipher) {
    if (encrypted) {
        std::string decrypted;
        value = std::string(render_payload(value, true, cipher, decrypted).json);
    }
}

/// A result or a progress as the database returns it.
struct StoredValue {
    std::optional<std::string> bytes;
    bool encrypted = false;

    /// Adds it to a JSON object that has members, unless it is absent.
    /// @param cipher null: an encrypted value is shown as its envelope
    void add_to(std::string& object, std::string_view name, const Cipher* cipher) const {
        if (bytes) {
            std::string decrypted;
            object.pop_back();
            object.append(", \"").append(name).append("\": ");
            object.append(render_payload(*bytes, encrypted, cipher, decrypted).json) += '}';
        }
    }
};

} // namespace queen::broker
