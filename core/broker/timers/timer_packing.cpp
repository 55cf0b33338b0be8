#include "broker/timers/timer_packing.hpp"

#include "base/text/text.hpp"
#include "broker/timers/timer_payload.hpp"
#include "model/frame.hpp"
#include "model/hash.hpp"
#include "model/segment.hpp"

#include <algorithm>
#include <map>
#include <tuple>

namespace queen::broker {
namespace {

/// The limit of a decompressed payload.
constexpr std::size_t kMaxPayloadBytes = std::size_t{64} << 20;

Result<std::string> frame_of(ClaimedTimer& row, const Cipher* cipher) {
    std::string payload = std::move(row.payload);
    if (row.payload_zstd) {
        auto json = decompress_segment(payload, kMaxPayloadBytes);
        if (!json) {
            return fail(Errc::corrupt,
                        "its compressed payload cannot be read: " + json.error().message);
        }
        payload = std::move(*json);
    }
    if (row.must_encrypt && cipher != nullptr) {
        payload = cipher->seal(payload);
        row.encrypted = true;
    }
    const std::string producer = row.producer_sub.value_or("");
    std::string frame;
    return append_frame(frame, {.message_id = row.message_id,
                                .trace_id = {},
                                .transaction_id = row.transaction_id,
                                .producer_sub = producer,
                                .payload = payload,
                                .encrypted = row.encrypted})
        .transform([&] { return std::move(frame); });
}

} // namespace

Result<std::string> unpack_timer_payload(std::string_view payload, std::size_t limit) {
    return decompress_segment(payload, limit);
}

PackedClaim pack_claim(std::span<ClaimedTimer> timers, std::size_t max_bytes, int zstd_level,
                       const Cipher* cipher) {
    PackedClaim packed;
    std::map<std::tuple<Uuid, std::string_view, std::string_view>, std::size_t> destinations;
    std::size_t bytes = 0;
    for (ClaimedTimer& row : timers) {
        const auto& [tenant, queue, key] = row.timer;
        if (bytes >= max_bytes) {
            packed.surplus.push_back({row.timer, row.token});
            continue;
        }
        const auto frame = frame_of(row, cipher);
        std::size_t index = packed.segments.size();
        if (frame) {
            index = destinations.try_emplace({tenant, queue, row.partition}, index).first->second;
        }
        if (index == packed.segments.size()) {
            packed.segments.push_back({to_string(tenant), queue, row.partition});
        }
        PackedTimers& segment = packed.segments[index];
        if (frame) {
            segment.blob += *frame;
            bytes += frame->size();
        } else {
            segment.error =
                "timer '" + key + "' of queue '" + queue + "': " + frame.error().message;
        }
        segment.claims.push_back({row.timer, row.token});
        segment.late.emplace_back(row.late);
        segment.attempts = std::max(segment.attempts, row.attempts);
        segment.hashes += hash_transaction_id(row.transaction_id).view();
    }
    for (PackedTimers& segment : packed.segments) {
        if (segment.error.empty()) {
            segment.blob = pack_segments(segment.blob, zstd_level);
        }
    }
    return packed;
}

} // namespace queen::broker
