// Decodes the payloads that the database returns with jobs.
#pragma once
#include "model/encryption.hpp"
#include "model/headers.hpp"
#include "model/segment.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

/// See queen.list_all_jobs_v1.
struct PayloadRow {
    std::optional<std::string> stored;
    std::optional<bool> encrypted, compressed;
    std::optional<std::int32_t> segment, frame;
};

/// Reads the payloads of one result. It must be given every row, in order.
class PayloadReader {
public:
    explicit PayloadReader(const Cipher* cipher) : cipher_(cipher) {}

    /// @return nullopt if the payload is gone, corrupt or undecryptable. Valid until the next call.
    std::optional<Content> read(const PayloadRow& row);

    /// Of the last row, if its payload is in a segment.
    std::string_view transaction_id() const noexcept { return transaction_id_; }
    bool is_full() const noexcept { return bytes_ >= kMaxBytes; }

private:
    /// A page ends when it has decompressed this much. A guess.
    static constexpr std::size_t kMaxBytes = std::size_t{16} << 20;

    std::optional<Content> open(std::string_view stored, bool encrypted);

    const Cipher* cipher_;
    std::vector<Decoded> segments_;
    std::string unpacked_, decrypted_;
    std::string_view transaction_id_;
    std::size_t bytes_ = 0;
};

} // namespace queen::broker
