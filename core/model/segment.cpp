#include "model/segment.hpp"

#include "base/assert.hpp"
#include "base/text/formatted.hpp"
#include "model/frame.hpp"

#include <zstd.h>

#include <algorithm>
#include <memory>
#include <vector>

namespace queen {
namespace {

/// Up to here the size a blob states is believed and memory is taken for it at once; beyond, memory
/// grows with what really comes out, so that a damaged header costs 4 MiB at most.
constexpr std::size_t kTrustedBytes = std::size_t{4} << 20;

/// Building and reading the Huffman table of a segment takes a fixed time, several times that of
/// the rest for one small message, and saves a few dozen bytes. zstd's negative levels have no such
/// table. The fastest configurable level uses one below this size, which was measured.
constexpr std::size_t kWorthEntropyCoding = 1024;
constexpr int kFastestLevel = 1, kLevelWithoutEntropyCoding = -1;

struct FreeContext {
    void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
    void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
};

// A context is 0.1 to 1 MiB and costs more to make than a small segment to compress.
ZSTD_CCtx& compressor() {
    thread_local const std::unique_ptr<ZSTD_CCtx, FreeContext> context(ZSTD_createCCtx());
    QUEEN_ASSERT(context != nullptr, "zstd got no memory for a compression context");
    return *context;
}

ZSTD_DCtx& decompressor() {
    thread_local const std::unique_ptr<ZSTD_DCtx, FreeContext> context(ZSTD_createDCtx());
    QUEEN_ASSERT(context != nullptr, "zstd got no memory for a decompression context");
    return *context;
}

std::unexpected<Error> corrupt(std::string_view why) {
    return fail(Errc::corrupt, "segment is damaged: " + std::string(why));
}

std::unexpected<Error> too_large(std::size_t limit) {
    return corrupt(formatted("it is over {} bytes when decompressed", limit));
}

Result<std::string> decompress_whole(std::string_view blob, std::size_t size) {
    std::string frames(size, '\0');
    const std::size_t written = ZSTD_decompressDCtx(&decompressor(), frames.data(), frames.size(),
                                                    blob.data(), blob.size());
    if (ZSTD_isError(written)) {
        return corrupt(ZSTD_getErrorName(written));
    }
    if (written != size) {
        return corrupt("it is shorter than it states");
    }
    return frames;
}

Result<std::string> decompress_growing(std::string_view blob, std::size_t limit) {
    ZSTD_DCtx& context = decompressor();
    ZSTD_DCtx_reset(&context, ZSTD_reset_session_only);
    ZSTD_inBuffer in{blob.data(), blob.size(), 0};
    std::string frames(std::min(kTrustedBytes, limit), '\0');
    std::size_t size = 0;
    while (true) {
        ZSTD_outBuffer out{frames.data(), frames.size(), size};
        const std::size_t left = ZSTD_decompressStream(&context, &out, &in);
        size = out.pos;
        if (ZSTD_isError(left)) {
            return corrupt(ZSTD_getErrorName(left));
        }
        if (left == 0) {
            frames.resize(size);
            return frames;
        }
        if (size <
            frames.size()) { // the caller saw a whole frame, so only a broken block gets here
            return corrupt("it ends early");
        }
        if (size == limit) {
            return too_large(limit);
        }
        frames.resize(std::min(2 * frames.size(), limit));
    }
}

void append_big_endian(std::string& out, std::size_t value) {
    for (int shift = 24; shift >= 0; shift -= 8) {
        out.push_back(static_cast<char>(value >> shift & 0xFF));
    }
}

struct Piece {
    std::size_t frames = 0;
    std::size_t bytes = 0;
};

std::vector<Piece> cut_into_segments(std::string_view frames) {
    std::vector<Piece> pieces;
    while (!frames.empty()) {
        const auto size = first_frame_size(frames);
        if (pieces.empty() || pieces.back().bytes + size > kSegmentBytes) {
            pieces.emplace_back();
        }
        ++pieces.back().frames;
        pieces.back().bytes += size;
        frames.remove_prefix(size);
    }
    return pieces;
}

} // namespace

std::string compress_segment(std::string_view frames, int level) {
    std::string blob(ZSTD_compressBound(frames.size()), '\0');
    if (level == kFastestLevel && frames.size() < kWorthEntropyCoding) {
        level = kLevelWithoutEntropyCoding;
    }
    ZSTD_CCtx& context = compressor();
    ZSTD_CCtx_setParameter(&context, ZSTD_c_compressionLevel, level);
    ZSTD_CCtx_setParameter(&context, ZSTD_c_checksumFlag, 1);
    const std::size_t written =
        ZSTD_compress2(&context, blob.data(), blob.size(), frames.data(), frames.size());
    QUEEN_ASSERT(!ZSTD_isError(written), "zstd compresses anything into its own bound");
    blob.resize(written);
    return blob;
}

std::string pack_segments(std::string_view frames, int level) {
    constexpr std::size_t kEntryBytes = 16;
    const auto pieces =
        frames.size() > kSegmentBytes ? cut_into_segments(frames) : std::vector<Piece>{};
    if (pieces.size() < 2) {
        return compress_segment(frames, level);
    }
    std::string header(kBundleMagic);
    append_big_endian(header, pieces.size());
    std::string bundle(header.size() + pieces.size() * kEntryBytes, '\0');
    std::size_t first_frame = 0;
    for (const auto& piece : pieces) {
        const auto blob = compress_segment(frames.substr(0, piece.bytes), level);
        for (const auto field : {first_frame, piece.frames, bundle.size(), blob.size()}) {
            append_big_endian(header, field);
        }
        bundle += blob;
        first_frame += piece.frames;
        frames.remove_prefix(piece.bytes);
    }
    std::ranges::copy(header, bundle.begin());
    return bundle;
}

std::size_t stated_segment_size(std::string_view blob) noexcept {
    const auto stated = ZSTD_getFrameContentSize(blob.data(), blob.size());
    return stated <= kMaxSegmentBytes ? static_cast<std::size_t>(stated) : blob.size();
}

Result<std::string> decompress_segment(std::string_view blob, std::size_t limit) {
    constexpr std::string_view kMagic = "\x28\xB5\x2F\xFD";
    if (!blob.starts_with(kMagic)) { // also keeps out zstd's skippable frames, which read as empty
        return corrupt("it is not a zstd frame");
    }
    const std::size_t frame = ZSTD_findFrameCompressedSize(blob.data(), blob.size());
    if (ZSTD_isError(frame)) {
        return corrupt(ZSTD_getErrorName(frame));
    }
    if (frame != blob.size()) {
        return corrupt("bytes follow its zstd frame");
    }
    const unsigned long long stated = ZSTD_getFrameContentSize(blob.data(), blob.size());
    if (stated == ZSTD_CONTENTSIZE_ERROR) {
        return corrupt("its zstd header does not parse");
    }
    if (stated != ZSTD_CONTENTSIZE_UNKNOWN && stated > limit) {
        return too_large(limit);
    }
    return stated <= kTrustedBytes ? decompress_whole(blob, static_cast<std::size_t>(stated))
                                   : decompress_growing(blob, limit);
}

Decoded decode_segment(std::string_view blob) {
    auto bytes = decompress_segment(blob);
    if (!bytes) {
        return fail(std::move(bytes.error()));
    }
    auto segment = std::make_shared<DecodedSegment>();
    segment->bytes = std::move(*bytes);
    auto frames = parse_frames(segment->bytes);
    if (!frames) {
        return fail(std::move(frames.error()));
    }
    segment->frames = std::move(*frames);
    return segment;
}

} // namespace queen
