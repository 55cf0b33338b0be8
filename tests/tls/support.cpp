#include "tls/support.hpp"

#include "auth/tls_context.hpp"
#include "base/text/text_input.hpp"
#include "harness/temp_directory.hpp"

#include <Poco/Process.h>
#include <openssl/err.h>

#include <csignal>

namespace queen::test {
namespace {

constexpr const char* kGenerate = R"(
    make() {
        name=$1; shift
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj "/CN=$name" \
            -keyout "$name.key" -out "$name.crt" "$@" 2> log || { cat log; exit 1; }
    }
    sign() { make "$1" -CA "$2.crt" -CAkey "$2.key" -addext "subjectAltName=${3:-IP:127.0.0.1}"; }
    make ca; make other-ca; make expired
    sign issuer ca; sign client ca; sign elsewhere ca DNS:queen.example
    sign server issuer; sign other other-ca
    cat issuer.crt >> server.crt
    openssl x509 -in expired.crt -CA ca.crt -CAkey ca.key -days -1 -clrext -out expired.crt
    openssl pkey -in server.key -aes128 -passout pass:secret -out encrypted.key
)";

} // namespace

std::string pem_path(const std::string& file) {
    static const TempDirectory folder;
    static const int status = Poco::Process::launch("sh", {"-ec", kGenerate}, folder.path()).wait();
    if (status != 0) {
        throw std::runtime_error("openssl could not generate the test certificates");
    }
    return folder.path() + "/" + file;
}

std::string pem(const std::string& file) {
    return read_input(pem_path(file), 1 << 20).value();
}

TlsClient::TlsClient(std::uint16_t port, const TlsClientOptions& options)
    : RawClient(port, options.receive_buffer) {
    std::signal(SIGPIPE, SIG_IGN);
    auth::ClientTlsOptions tls{.host = "127.0.0.1", .ca = pem("ca.crt")};
    if (!options.identity.empty()) {
        tls.certificate = pem(options.identity + ".crt");
        tls.key = pem(options.identity + ".key");
    }
    ssl_.reset(SSL_new(auth::make_client_tls(tls).value()->sslContext()));
    SSL_set_max_proto_version(ssl(), options.max_version);
    SSL_set_session(ssl(), options.resume);
    SSL_set_fd(ssl(), descriptor());
    SSL_set_connect_state(ssl());
}

bool TlsClient::receives_close_notify() {
    char byte = 0;
    return SSL_get_error(ssl(), static_cast<int>(read_bytes(&byte, 1))) == SSL_ERROR_ZERO_RETURN;
}

ssize_t TlsClient::write_bytes(std::string_view bytes) {
    ERR_clear_error();
    return SSL_write(ssl(), bytes.data(), static_cast<int>(bytes.size()));
}

ssize_t TlsClient::read_bytes(char* space, std::size_t size) {
    ERR_clear_error();
    return SSL_read(ssl(), space, static_cast<int>(size));
}

} // namespace queen::test
