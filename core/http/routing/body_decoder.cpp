#include "http/routing/body_decoder.hpp"

#include "base/json/json.hpp"
#include "base/on_exit.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text_input.hpp"
#include "http/routing/error_map.hpp"

#include <Poco/String.h>
#include <zlib.h>

#include <array>
#include <new>
#include <string>

namespace queen::http {
namespace {

constexpr int kGzipWindowBits = MAX_WBITS + 16;

/// One body's part of a shared byte count.
class Share {
public:
    explicit Share(std::shared_ptr<std::atomic<std::size_t>> total) : total_(std::move(total)) {}
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;
    ~Share() { *total_ -= bytes_; }

    /// @return the new total
    std::size_t add(std::size_t bytes) {
        bytes_ += bytes;
        return *total_ += bytes;
    }

private:
    std::shared_ptr<std::atomic<std::size_t>> total_;
    std::size_t bytes_ = 0;
};

/// In lower case; empty for `identity`.
std::string content_encoding(const Request& request) {
    std::string encoding;
    for (const auto& [name, value] : request.headers) {
        if (Poco::icompare(name, "content-encoding") == 0 &&
            Poco::icompare(value, "identity") != 0) {
            encoding += (encoding.empty() ? "" : ", ") + Poco::toLower(value);
        }
    }
    return encoding;
}

std::unexpected<Reply> rejection(std::string message) {
    return std::unexpected(
        error_reply(bad_body(Error{Errc::invalid_argument, std::move(message), {}})));
}

} // namespace

Result<BodyDecoder::Reservation> BodyDecoder::decompress(std::string& body) const {
    z_stream stream{};
    if (inflateInit2(&stream, kGzipWindowBits) != Z_OK) {
        throw std::bad_alloc();
    }
    const OnExit end([&stream]() noexcept { inflateEnd(&stream); });
    stream.next_in = reinterpret_cast<Bytef*>(body.data());
    stream.avail_in = static_cast<uInt>(body.size());
    auto share = std::make_shared<Share>(total_);
    std::string plain;
    std::array<char, 16384> block{};
    for (int status = Z_OK; status != Z_STREAM_END || stream.avail_in > 0;) {
        if (status == Z_STREAM_END) {
            inflateReset(&stream); // a gzip file may have several members
        }
        stream.next_out = reinterpret_cast<Bytef*>(block.data());
        stream.avail_out = block.size();
        status = inflate(&stream, Z_NO_FLUSH);
        if (status != Z_OK && status != Z_STREAM_END) {
            return fail(Errc::invalid_argument,
                        std::string("invalid gzip data: ") +
                            (stream.msg != nullptr ? stream.msg : "unexpected end"));
        }
        const std::size_t count = block.size() - stream.avail_out;
        if (plain.size() + count > body_limit_) {
            return fail(Errc::too_large,
                        formatted("the decompressed body is larger than {} bytes", body_limit_));
        }
        if (share->add(count) > total_limit_) {
            return fail(Errc::overloaded, "too many large request bodies are in progress");
        }
        plain.append(block.data(), count);
    }
    body = std::move(plain);
    return share;
}

std::expected<BodyDecoder::Reservation, Reply> BodyDecoder::decode(Request& request) const {
    Reservation reservation;
    std::string& body = request.body;
    if (body.empty()) {
        return reservation;
    }
    // Some clients label plain JSON with `Content-Encoding: UTF-8` or the like.
    if (const auto encoding = content_encoding(request); !encoding.empty() && !json::check(body)) {
        if (encoding != "gzip" && encoding != "x-gzip") {
            Reply reply =
                error_reply(415, "unsupported_encoding",
                            "Content-Encoding " + encoding + " is not supported; use gzip");
            reply.headers.emplace_back("Accept-Encoding", "gzip");
            return std::unexpected(std::move(reply));
        }
        auto decompressed = decompress(body);
        if (!decompressed) {
            const Error& error = decompressed.error();
            return error.code == Errc::invalid_argument ? rejection(error.message)
                                                        : std::unexpected(error_reply(error));
        }
        reservation = std::move(*decompressed);
    } else if (body.starts_with(kGzipMagic)) {
        return rejection("the body is compressed; add the header Content-Encoding: gzip");
    }
    if (const auto encoding = marked_encoding(body); encoding == "UTF-8") {
        body.erase(0, kUtf8Bom.size());
    } else if (!encoding.empty()) {
        return rejection("the body is " + std::string(encoding) + "; send UTF-8");
    }
    return reservation;
}

} // namespace queen::http
