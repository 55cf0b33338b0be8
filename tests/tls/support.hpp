// Test certificates, and a TLS client that sends exact bytes.
#pragma once
#include "http/server/raw_client.hpp"

#include <openssl/ssl.h>

#include <memory>
#include <string>

namespace queen::test {

/// The path of NAME.crt or NAME.key, generated once per process:
///
///     ca         signs "issuer", "client", "elsewhere" (for another host name) and "expired"
///     issuer     signs "server", whose file holds both certificates
///     other-ca   signs "other"
std::string pem_path(const std::string& file);
std::string pem(const std::string& file);

struct TlsClientOptions {
    std::string identity{}; ///< NAME of the client certificate; empty: none
    int max_version = TLS1_3_VERSION;
    int receive_buffer = 0;
    SSL_SESSION* resume = nullptr;
};

/// Trusts "ca". The handshake runs as part of the first send or read.
class TlsClient final : public RawClient {
public:
    explicit TlsClient(std::uint16_t port, const TlsClientOptions& options = {});

    SSL* ssl() const { return ssl_.get(); }
    /// Leaves the socket open.
    void send_close_notify() const { SSL_shutdown(ssl()); }
    /// Whether the next thing that the server sends is close_notify.
    bool receives_close_notify();

private:
    ssize_t write_bytes(std::string_view bytes) override;
    ssize_t read_bytes(char* space, std::size_t size) override;

    std::unique_ptr<SSL, decltype(&SSL_free)> ssl_{nullptr, SSL_free};
};

} // namespace queen::test
