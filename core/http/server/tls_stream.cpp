// SSL_get_error() reads the thread's error queue, so every operation clears the queue first.
#include "http/server/tls_stream.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <new>

namespace queen::http {
namespace {

int one_record(std::size_t bytes) {
    return static_cast<int>(std::min(bytes, TlsStream::kRecordBytes));
}

const char* failure_reason(const SSL* ssl) {
    if (const long result = SSL_get_verify_result(ssl); result != X509_V_OK) {
        return X509_verify_cert_error_string(result);
    }
    const char* reason = ERR_reason_error_string(ERR_peek_error());
    return reason != nullptr ? reason : "unknown error";
}

} // namespace

TlsStream::TlsStream(SSL_CTX& context, int socket) : ssl_(SSL_new(&context), SSL_free) {
    if (!ssl_ || SSL_set_fd(ssl_.get(), socket) != 1) {
        throw std::bad_alloc();
    }
    SSL_set_accept_state(ssl_.get());
    // Without renegotiation, a read never waits for a write or the reverse. A missing close_notify
    // is harmless, because HTTP framing detects a truncated request.
    SSL_set_options(ssl_.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
    // Releasing the record buffers keeps parked pops small.
    SSL_set_mode(ssl_.get(), SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    // Otherwise a stream of key updates could keep the thread inside SSL_read().
    SSL_clear_mode(ssl_.get(), SSL_MODE_AUTO_RETRY);
}

TlsStream::~TlsStream() {
    if (established_ && !failed_) {
        SSL_shutdown(ssl_.get());
    }
    ERR_clear_error();
}

Result<TlsStream::Handshake> TlsStream::handshake() {
    if (char first = 0; SSL_in_before(ssl_.get()) == 1 &&
                        ::recv(SSL_get_fd(ssl_.get()), &first, 1, MSG_PEEK) == 1 &&
                        first != SSL3_RT_HANDSHAKE) {
        return Handshake::not_tls;
    }
    ERR_clear_error();
    switch (SSL_get_error(ssl_.get(), SSL_do_handshake(ssl_.get()))) {
    case SSL_ERROR_NONE:
        established_ = true;
        return Handshake::done;
    case SSL_ERROR_WANT_READ:
        return Handshake::wants_read;
    case SSL_ERROR_WANT_WRITE:
        return Handshake::wants_write;
    case SSL_ERROR_SSL:
        return fail(Errc::invalid_argument, failure_reason(ssl_.get()));
    default:
        return Handshake::disconnected;
    }
}

ssize_t TlsStream::receive(std::span<char> space) {
    ERR_clear_error();
    return to_posix(SSL_read(ssl_.get(), space.data(), one_record(space.size())),
                    SSL_ERROR_WANT_READ);
}

ssize_t TlsStream::send(std::string_view head, std::string_view body) {
    std::array<char, kRecordBytes> joined;
    std::string_view record = body;
    if (!head.empty()) { // a small response takes one record and one system call
        std::size_t size = head.copy(joined.data(), joined.size());
        size += body.copy(joined.data() + size, joined.size() - size);
        record = {joined.data(), size};
    }
    ERR_clear_error();
    return to_posix(SSL_write(ssl_.get(), record.data(), one_record(record.size())),
                    SSL_ERROR_WANT_WRITE);
}

bool TlsStream::at_end() {
    char byte = 0;
    ERR_clear_error();
    return to_posix(SSL_peek(ssl_.get(), &byte, 1), SSL_ERROR_WANT_READ) == 0 || failed_;
}

bool TlsStream::has_buffered_input() const noexcept {
    return SSL_pending(ssl_.get()) > 0 ||
           (SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN) != 0;
}

ssize_t TlsStream::to_posix(int result, int would_block) {
    if (result > 0) {
        return result;
    }
    const int error = SSL_get_error(ssl_.get(), result);
    // After a close_notify, OpenSSL also reports a failed write as the end of the stream.
    if (error == SSL_ERROR_ZERO_RETURN && would_block == SSL_ERROR_WANT_READ) {
        return 0;
    }
    failed_ = failed_ || error != would_block;
    errno = failed_ ? EPROTO : EAGAIN;
    return -1;
}

} // namespace queen::http
