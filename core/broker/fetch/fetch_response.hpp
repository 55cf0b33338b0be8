#pragma once
#include "model/encryption.hpp"
#include "ports/fetch_store.hpp"

#include <span>

namespace queen::broker {

struct FetchResponse {
    std::string body;
    std::int64_t bytes = 0; ///< of the records
    bool caught_up = true;  ///< every entry reached the end of its partition without an error
};

/// Decompresses the requested records. The first record of an entry may exceed the byte limits, so
/// that a large message cannot block its reader.
/// @param slices one per entry
/// @param cipher null if the broker has no key
FetchResponse write_fetch_response(std::span<const FetchEntry> entries,
                                   std::span<const LogSlice> slices, std::int64_t total_bytes,
                                   const Cipher* cipher);

} // namespace queen::broker
