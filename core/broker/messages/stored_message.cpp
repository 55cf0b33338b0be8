#include "broker/messages/stored_message.hpp"

#include "broker/push/encryption.hpp"
#include "broker/segments.hpp"
#include "model/encryption.hpp"
#include "model/frame.hpp"
#include "model/headers.hpp"
#include "model/segment.hpp"

namespace queen::broker {

Task<Result<void>> visit_message(Engine& engine, Uuid partition_id, Offset offset,
                                 std::function<void(const DeliveredMessage&)> visit) {
    QUEEN_TRY(const auto segment, engine.segments.at(partition_id, offset));
    if (!segment) {
        co_return fail(Errc::not_found, "Message not found");
    }
    QUEEN_TRY(const auto decoded, decode_segment(segment->blob));
    const std::vector<Frame>& frames = decoded->frames;
    const auto index = static_cast<std::size_t>(offset.value() - segment->base.value());
    if (index >= frames.size()) {
        co_return fail(Errc::corrupt, "the segment has fewer messages than offsets");
    }
    const Frame& frame = frames[index];
    std::string decrypted;
    QUEEN_TRY(const auto payload,
              decrypt(frame.payload, frame.encrypted, engine.encryption.cipher(), decrypted));
    const Content content = detach_headers(payload);
    const DeliveredMessage message{frame.message_id,
                                   frame.trace_id,
                                   frame.transaction_id,
                                   frame.producer_sub,
                                   content.payload,
                                   content.headers,
                                   offset,
                                   segment->created_at,
                                   0};
    visit(message);
    co_return {};
}

} // namespace queen::broker
