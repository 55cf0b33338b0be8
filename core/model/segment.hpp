#pragma once
#include "base/result.hpp"
#include "model/frame.hpp"

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace queen {

inline constexpr int kDefaultZstdLevel = 1;
inline constexpr std::size_t kMaxSegmentBytes = std::size_t{1} << 30; ///< decompressed
/// The uncompressed size of a new segment, unless it holds one larger message. A reader of one
/// message pays for its whole segment, and at this size that is less than the claim costs.
inline constexpr std::size_t kSegmentBytes = std::size_t{64} << 10;

inline constexpr std::string_view kBundleMagic = "QSEG"; ///< see pack_segments()

/// Compresses the message frames of one segment into a single zstd frame, with no additional header
/// or checksum. Each thread reuses its own zstd contexts.
/// @thread any
std::string compress_segment(std::string_view frames, int level = kDefaultZstdLevel);
/// Compresses the frames for an append. Frames of more than kSegmentBytes become a *bundle* of
/// several segments, which the database stores as separate rows (sql/functions/push/bundle.sql).
/// @param frames well-formed
std::string pack_segments(std::string_view frames, int level = kDefaultZstdLevel);
/// The blob must be exactly one zstd frame. What it states about its own size is not believed:
/// memory follows what really comes out, and ends at `limit` bytes.
/// @thread any
/// @errors corrupt
Result<std::string> decompress_segment(std::string_view blob, std::size_t limit = kMaxSegmentBytes);
/// The uncompressed size that the blob's header states, or else the blob's own size.
std::size_t stated_segment_size(std::string_view blob) noexcept;

/// The messages of a segment.
struct DecodedSegment {
    std::string bytes;
    std::vector<Frame> frames; ///< they refer to `bytes`

    /// Null past the last frame.
    const Frame* at(std::size_t index) const noexcept {
        return index < frames.size() ? &frames[index] : nullptr;
    }
};
using Decoded = Result<std::shared_ptr<const DecodedSegment>>;

/// @errors corrupt
Decoded decode_segment(std::string_view blob);

} // namespace queen
