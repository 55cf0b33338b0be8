#include "broker/jobs/payload_reader.hpp"

#include "base/json/json.hpp"

namespace queen::broker {

std::optional<Content> PayloadReader::read(const PayloadRow& row) {
    transaction_id_ = {};
    if (row.segment && row.frame) {
        if (row.stored) {
            const Decoded& added = segments_.emplace_back(decode_segment(*row.stored));
            bytes_ += added ? (*added)->bytes.size() : 0;
        }
        const Decoded& segment = segments_.at(static_cast<std::size_t>(*row.segment));
        const Frame* frame =
            segment ? (*segment)->at(static_cast<std::size_t>(*row.frame)) : nullptr;
        transaction_id_ = frame != nullptr ? frame->transaction_id : "";
        return frame != nullptr ? open(frame->payload, frame->encrypted) : std::nullopt;
    }
    if (!row.stored) {
        return std::nullopt;
    }
    if (row.compressed != true) {
        return open(*row.stored, row.encrypted == true);
    }
    unpacked_ = decompress_segment(*row.stored, kMaxBytes).value_or("");
    bytes_ += unpacked_.size();
    return open(unpacked_, row.encrypted == true);
}

std::optional<Content> PayloadReader::open(std::string_view stored, bool encrypted) {
    const auto clear = decrypt(stored, encrypted, cipher_, decrypted_);
    if (stored.empty() || !clear || !json::check(*clear)) {
        return std::nullopt;
    }
    return detach_headers(*clear);
}

} // namespace queen::broker
