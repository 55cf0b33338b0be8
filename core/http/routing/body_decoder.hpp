#pragma once
#include "base/result.hpp"
#include "http/server/message.hpp"

#include <atomic>
#include <cstddef>
#include <memory>

namespace queen::http {

/// Prepares request bodies for all routes: decompresses gzip and removes a byte order mark.
/// @thread any worker
class BodyDecoder {
public:
    /// Counts a decompressed body against `total_limit` for as long as it is held. May be null.
    using Reservation = std::shared_ptr<void>;

    /// Both limits are in decompressed bytes: of one body, and of all bodies in progress.
    BodyDecoder(std::size_t body_limit, std::size_t total_limit)
        : body_limit_(body_limit), total_limit_(total_limit) {}

    /// Replaces the body with its plain form, or returns the error response.
    std::expected<Reservation, Reply> decode(Request& request) const;

private:
    Result<Reservation> decompress(std::string& body) const;

    const std::size_t body_limit_, total_limit_;
    const std::shared_ptr<std::atomic<std::size_t>> total_ =
        std::make_shared<std::atomic<std::size_t>>(0);
};

} // namespace queen::http
