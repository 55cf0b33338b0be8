// Reads text as editors and shells write it: configuration, secrets and queenctl input.
#pragma once
#include "base/descriptor.hpp"
#include "base/result.hpp"

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace queen {

inline constexpr std::string_view kUtf8Bom = "\xef\xbb\xbf";
inline constexpr std::string_view kGzipMagic = "\x1f\x8b";

/// The encoding that a byte order mark at the start names; empty without one.
std::string_view marked_encoding(std::string_view start) noexcept;

/// @errors invalid_argument: the text is not UTF-8, or has a zero byte
Result<void> check_utf8(std::string_view text);

/// Converts a stream to UTF-8 with LF line endings and no byte order mark. UTF-8 input is not
/// validated, so that the caller can report the line. Error messages continue a file name.
class TextDecoder {
public:
    /// @param encoding an iconv name for input without a byte order mark; empty means UTF-8
    explicit TextDecoder(std::string encoding = {}) : encoding_(std::move(encoding)) {}

    /// Appends the decoded text to `out`. Chunks may end anywhere.
    /// @errors invalid_argument: compressed input, or invalid UTF-16 or UTF-32
    Result<void> feed(std::string_view chunk, bool last, std::string& out);

private:
    Result<void> start();
    Result<std::string> convert(bool last);

    std::string encoding_;
    std::string undecoded_;
    std::shared_ptr<void> converter_; ///< iconv; null for UTF-8
    bool started_ = false;
    bool at_start_ = true;
    bool after_cr_ = false;
};

/// Decodes a whole input. @errors invalid_argument, as TextDecoder and check_utf8()
Result<std::string> decode_text(std::string_view bytes);
/// The same for a secret. A binary key, whose bytes are not valid UTF-8, stays unchanged.
Result<std::string> decode_secret(std::string_view bytes);

/// Opens a file or a pipe for reading. @errors invalid_argument: "cannot be read: REASON"
Result<Descriptor> open_input(const std::string& path);
/// Reads the next bytes; none at the end of the input. @errors as open_input()
Result<std::string> read_chunk(int descriptor);
/// Reads all bytes, undecoded. @errors as open_input(), also beyond `limit`
Result<std::string> read_input(int descriptor, std::size_t limit);
Result<std::string> read_input(const std::string& path, std::size_t limit);

} // namespace queen
