// Message frames and the compressed segments that hold them.
#include "model/frame.hpp"
#include "model/segment.hpp"
#include "target.hpp"

#include <algorithm>
#include <tuple>

namespace queen::fuzz {
namespace {

std::string encode(const std::vector<Frame>& frames) {
    std::string bytes;
    for (const Frame& frame : frames) {
        const auto appended = append_frame(bytes, frame);
        QUEEN_ASSERT(appended.has_value(), "a parsed frame can be encoded");
    }
    return bytes;
}

bool same(const Frame& a, const Frame& b) {
    const auto fields = [](const Frame& f) {
        return std::tie(f.message_id, f.trace_id, f.transaction_id, f.producer_sub, f.payload,
                        f.encrypted);
    };
    return fields(a) == fields(b);
}

} // namespace

std::vector<std::string> examples() {
    Uuid id;
    id.bytes.fill(7);
    const auto frames = encode({{id, {}, "a", "", "1"}, {id, id, "b", "subject", "{}", true}});
    return {frames, compress_segment(frames)};
}

void test_input(std::string_view input) {
    constexpr std::size_t kLimit = 1 << 16;
    const auto segment = decompress_segment(input, kLimit);
    QUEEN_ASSERT(!segment || segment->size() <= kLimit, "the size limit holds");
    if (const auto frames = parse_frames(segment ? *segment : input)) {
        const auto bytes = encode(*frames);
        const auto again = parse_frames(bytes);
        QUEEN_ASSERT(again && std::ranges::equal(*frames, *again, same), "frames round-trip");
    }
}

} // namespace queen::fuzz
