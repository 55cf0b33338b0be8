#pragma once
#include "base/result.hpp"

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

struct ssl_ctx_st;
struct ssl_st;

namespace queen::http {

/// The server side of TLS on a non-blocking socket.
///
/// Invariant: the stream reads one record at a time, so epoll reports all input except the rest of
/// that record (see has_buffered_input()).
/// @thread the HTTP server's, which blocks SIGPIPE
class TlsStream {
public:
    static constexpr std::size_t kRecordBytes = 16 * 1024; ///< plaintext in a full record

    enum class Handshake : std::uint8_t { done, wants_read, wants_write, not_tls, disconnected };

    /// The socket must outlive the stream. The context need not.
    TlsStream(ssl_ctx_st& context, int socket);
    /// Sends close_notify if the socket accepts it at once.
    ~TlsStream();
    TlsStream(const TlsStream&) = delete;
    TlsStream& operator=(const TlsStream&) = delete;

    /// Continues the handshake. @errors invalid_argument, with the reason
    Result<Handshake> handshake();
    bool established() const noexcept { return established_; }

    /// Like recv(2), including errno. Returns at most one record.
    ssize_t receive(std::span<char> space);
    /// Like writev(2), including errno. The bytes that it counts have reached the kernel. After
    /// EAGAIN, the next call must start with the same bytes.
    ssize_t send(std::string_view head, std::string_view body);

    /// Whether the next input is the end of the stream. A client can send close_notify and keep the
    /// socket open. This call may buffer a record.
    bool at_end();
    /// Whether receive() has data or the end of the stream to return without reading the socket.
    bool has_buffered_input() const noexcept;

private:
    /// Converts the result of an OpenSSL call. `would_block` is the error that means EAGAIN.
    ssize_t to_posix(int result, int would_block);

    std::unique_ptr<ssl_st, void (*)(ssl_st*)> ssl_;
    bool established_ = false;
    bool failed_ = false;
};

} // namespace queen::http
