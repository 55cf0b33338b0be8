#include "base/text/text_input.hpp"

#include "base/text/text.hpp"

#include <fcntl.h>
#include <iconv.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <system_error>
#include <utility>

namespace queen {
namespace {

using namespace std::string_view_literals;

constexpr std::size_t kChunkBytes = 65536;

/// The mark of UTF-32LE begins with that of UTF-16LE, so it comes first.
constexpr std::pair<std::string_view, std::string_view> kMarks[] = {{kUtf8Bom, "UTF-8"},
                                                                    {"\xff\xfe\0\0"sv, "UTF-32LE"},
                                                                    {"\0\0\xfe\xff"sv, "UTF-32BE"},
                                                                    {"\xff\xfe", "UTF-16LE"},
                                                                    {"\xfe\xff", "UTF-16BE"}};

/// Whether further bytes could still make `start` a byte order mark or the start of gzip data.
bool is_too_short(std::string_view start) {
    const auto continues = [start](std::string_view mark) {
        return mark.size() > start.size() && mark.starts_with(start);
    };
    return continues(kGzipMagic) ||
           std::ranges::any_of(kMarks, continues, [](const auto& mark) { return mark.first; });
}

std::unexpected<Error> unreadable(const std::string& reason) {
    return fail(Errc::invalid_argument, "cannot be read: " + reason);
}

} // namespace

std::string_view marked_encoding(std::string_view start) noexcept {
    for (const auto& [mark, encoding] : kMarks) {
        if (start.starts_with(mark)) {
            return encoding;
        }
    }
    return {};
}

Result<void> check_utf8(std::string_view text) {
    if (text.contains('\0')) {
        return fail(Errc::invalid_argument,
                    "has a zero byte, as UTF-16 without a byte order mark does");
    }
    return valid_utf8(text) ? Result<void>() : fail(Errc::invalid_argument, "is not UTF-8");
}

Result<void> TextDecoder::start() {
    if (undecoded_.starts_with(kGzipMagic)) {
        return fail(Errc::invalid_argument, "is compressed with gzip; decompress it first");
    }
    if (const auto marked = marked_encoding(undecoded_); !marked.empty()) {
        encoding_ = marked;
    }
    if (encoding_.empty() || encoding_ == "UTF-8") {
        return {};
    }
    iconv_t converter = ::iconv_open("UTF-8", encoding_.c_str());
    if (reinterpret_cast<std::intptr_t>(converter) == -1) {
        return fail(Errc::invalid_argument,
                    "cannot be read as " + encoding_ + "; save it as UTF-8");
    }
    converter_.reset(converter, ::iconv_close);
    return {};
}

Result<std::string> TextDecoder::convert(bool last) {
    if (!converter_) {
        return std::exchange(undecoded_, {});
    }
    std::string text(4 * undecoded_.size(), '\0');
    char* in = undecoded_.data();
    char* out = text.data();
    std::size_t in_left = undecoded_.size(), out_left = text.size();
    ::iconv(converter_.get(), &in, &in_left, &out, &out_left);
    if (in_left > 0 && (last || errno != EINVAL)) { // EINVAL: the chunk ends inside a character
        return fail(Errc::invalid_argument, "is not valid " + encoding_);
    }
    undecoded_.erase(0, undecoded_.size() - in_left);
    text.resize(text.size() - out_left);
    return text;
}

Result<void> TextDecoder::feed(std::string_view chunk, bool last, std::string& out) {
    undecoded_ += chunk;
    if (!started_) {
        if (!last && is_too_short(undecoded_)) {
            return {};
        }
        started_ = true;
        if (auto started = start(); !started) {
            return started;
        }
    }
    const auto converted = convert(last);
    if (!converted) {
        return fail(converted.error());
    }
    std::string_view text = *converted;
    if (!text.empty() && std::exchange(at_start_, false) && text.starts_with(kUtf8Bom)) {
        text.remove_prefix(kUtf8Bom.size());
    }
    for (const char c : text) {
        if (c != '\n' || !after_cr_) {
            out += c == '\r' ? '\n' : c;
        }
        after_cr_ = c == '\r';
    }
    return {};
}

Result<std::string> decode_text(std::string_view bytes) {
    std::string text;
    if (const auto decoded = TextDecoder().feed(bytes, true, text); !decoded) {
        return fail(decoded.error());
    }
    if (const auto checked = check_utf8(text); !checked) {
        return fail(Errc::invalid_argument, checked.error().message + "; save it as UTF-8");
    }
    return text;
}

Result<std::string> decode_secret(std::string_view bytes) {
    auto text = decode_text(bytes);
    return text || valid_utf8(bytes) ? std::move(text) : std::string(bytes);
}

Result<Descriptor> open_input(const std::string& path) {
    Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct stat status{};
    if (!file || ::fstat(file.get(), &status) != 0) {
        return unreadable(std::generic_category().message(errno));
    }
    if (S_ISDIR(status.st_mode)) {
        return unreadable("it is a directory");
    }
    return file;
}

Result<std::string> read_chunk(int descriptor) {
    std::string chunk(kChunkBytes, '\0');
    const auto count = TEMP_FAILURE_RETRY(::read(descriptor, chunk.data(), chunk.size()));
    if (count < 0) {
        return unreadable(std::generic_category().message(errno));
    }
    chunk.resize(static_cast<std::size_t>(count));
    return chunk;
}

Result<std::string> read_input(int descriptor, std::size_t limit) {
    for (std::string bytes; bytes.size() <= limit;) {
        auto chunk = read_chunk(descriptor);
        if (!chunk) {
            return chunk;
        }
        if (chunk->empty()) {
            return bytes;
        }
        bytes += *chunk;
    }
    return unreadable("it is larger than " + (limit >> 20 > 0
                                                  ? std::to_string(limit >> 20) + " MiB"
                                                  : std::to_string(limit >> 10) + " KiB"));
}

Result<std::string> read_input(const std::string& path, std::size_t limit) {
    return open_input(path).and_then(
        [limit](const Descriptor& file) { return read_input(file.get(), limit); });
}

} // namespace queen
