#include "broker/fetch/fetch_response.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "model/frame.hpp"
#include "model/headers.hpp"
#include "model/segment.hpp"

namespace queen::broker {
namespace {

/// Roughly the JSON around a record. Counting it bounds a response of many tiny messages.
constexpr std::int64_t kRecordOverhead = 80;

constexpr std::string_view kCorrupt = "CORRUPT_MESSAGE";
constexpr std::string_view kUndecryptable = "UNDECRYPTABLE";

struct Written {
    std::int64_t next = 0; ///< the offset after the last record
    std::int64_t bytes = 0;
    std::string_view error{};
    std::int64_t skipped = 0; ///< offsets whose payloads retention has freed
};

Written write_records(json::Writer& out, const LogSlice& slice, std::int64_t from,
                      std::int64_t max_bytes, const Cipher* cipher) {
    if (!slice.bounds.found) {
        return {.error = "UNKNOWN_TOPIC_OR_PARTITION"};
    }
    if (from < slice.bounds.start || from > slice.bounds.end) {
        return {.error = "OFFSET_OUT_OF_RANGE"};
    }
    Written written{.next = from};
    std::string scratch;
    for (const auto& segment : slice.segments) {
        if (written.bytes >= max_bytes) {
            break;
        }
        const std::int64_t gap = std::max<std::int64_t>(segment.base - written.next, 0);
        written.skipped += gap;
        written.next += gap;
        if (segment.base == slice.bounds.end) {
            break;
        }
        const auto decoded = decode_segment(segment.blob);
        if (!decoded) {
            written.error = kCorrupt;
            break;
        }
        const std::vector<Frame>& frames = (*decoded)->frames;
        const auto time = format_micros(segment.created_at);
        for (auto i = static_cast<std::size_t>(written.next - segment.base); i < frames.size();
             ++i) {
            const Frame& frame = frames[i];
            const auto rendered = decrypt(frame.payload, frame.encrypted, cipher, scratch);
            if (!rendered) {
                written.error = kUndecryptable;
                return written;
            }
            const auto [payload, headers, options, wrapped] = detach_headers(*rendered);
            const auto size = std::ssize(payload) + std::ssize(headers) +
                              std::ssize(frame.transaction_id) + kRecordOverhead;
            if (written.bytes > 0 && written.bytes + size > max_bytes) {
                return written;
            }
            out.begin_object().key("offset").integer(written.next);
            if (const auto at = slice.priorities.find(written.next++);
                at != slice.priorities.end()) {
                out.key("priority").integer(at->second);
            }
            out.key("transactionId").string(frame.transaction_id);
            if (!headers.empty()) {
                out.key("headers").raw(headers);
            }
            out.key("payload").raw(payload).key("ts").string(time).end_object();
            written.bytes += size;
        }
    }
    return written;
}

} // namespace

FetchResponse write_fetch_response(std::span<const FetchEntry> entries,
                                   std::span<const LogSlice> slices, std::int64_t total_bytes,
                                   const Cipher* cipher) {
    FetchResponse response;
    json::Writer out(response.body);
    out.begin_object().key("entries").begin_array();
    for (std::size_t i = 0; i < entries.size(); ++i) {
        const FetchEntry& entry = entries[i];
        const LogSlice& slice = slices[i];
        out.begin_object().key("queue").string(entry.name.queue);
        out.key("partition").string(entry.name.partition);
        out.key("highWatermark").integer(slice.bounds.end);
        out.key("logStartOffset").integer(slice.bounds.start);
        out.key("records").begin_array();
        const auto room = std::min(entry.max_bytes, total_bytes - response.bytes);
        const Written written = write_records(out, slice, entry.offset, room, cipher);
        out.end_array();
        if (written.skipped > 0) {
            out.key("skipped").integer(written.skipped).key("nextOffset").integer(written.next);
        }
        if (!written.error.empty()) {
            out.key("error").string(written.error);
        }
        out.end_object();
        if (written.error == kUndecryptable) {
            response.undecryptable.emplace_back(entry.name.queue);
        }
        if (written.error == kCorrupt) {
            response.corrupt.emplace_back(entry.name.queue);
        }
        response.bytes += written.bytes;
        response.caught_up &= written.error.empty() && written.next == slice.bounds.end;
    }
    out.end_array().end_object();
    return response;
}

} // namespace queen::broker
