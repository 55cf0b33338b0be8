#pragma once
#include "base/result.hpp"

#include <queen/plugin/types.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace queen {

/// One message inside a segment. The views point into a buffer that the caller owns. frame.cpp
/// describes the byte layout.
struct Frame {
    Uuid message_id;
    Uuid trace_id; ///< unknown: none
    std::string_view transaction_id;
    std::string_view producer_sub; ///< empty: none
    std::string_view payload;      ///< JSON text, byte for byte as pushed; empty reads as null
    bool encrypted = false;
};

/// @errors invalid_argument if the transaction id or the subject exceeds 65,535 bytes; neither is
/// ever truncated
Result<void> append_frame(std::string& out, const Frame& frame);

/// The bytes that the first frame occupies, at most all of them.
std::size_t first_frame_size(std::string_view bytes) noexcept;

/// Parses all frames of a decompressed segment. The whole segment is rejected if any frame is
/// malformed or runs past the end, or if bytes are left over.
/// @errors corrupt
Result<std::vector<Frame>> parse_frames(std::string_view bytes);

} // namespace queen
