// Ownership and PEM input for the OpenSSL calls in this folder.
#pragma once
#include "base/assert.hpp"

#include <openssl/bio.h>

#include <memory>
#include <string_view>

namespace queen::auth {

/// A deleter that calls `Free`.
template <auto Free>
struct With {
    template <class T>
    void operator()(T* pointer) const {
        Free(pointer);
    }
};

using Bio = std::unique_ptr<BIO, With<BIO_free_all>>;

/// Reads from `text`, which must outlive the result.
inline Bio memory_bio(std::string_view text) {
    Bio bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    QUEEN_ASSERT(bio != nullptr, "OpenSSL got no memory for a buffer");
    return bio;
}

/// A PEM callback. Without one, OpenSSL asks the terminal for a passphrase.
inline int no_passphrase(char*, int, int, void*) {
    return -1;
}

} // namespace queen::auth
