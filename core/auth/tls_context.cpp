// Poco sets the protocol policy. OpenSSL loads the PEM text, because Poco reads certificate chains
// only from files.
#include "auth/tls_context.hpp"

#include "auth/openssl.hpp"
#include "base/text/formatted.hpp"

#include <Poco/DateTimeFormat.h>
#include <Poco/DateTimeFormatter.h>
#include <Poco/Exception.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <mutex>

namespace queen::auth {
namespace {

using Poco::Net::Context;
using Certificate = std::unique_ptr<X509, With<X509_free>>;

/// PEM text, and its name in error messages.
struct Pem {
    std::string_view name, text;
};

std::unexpected<Error> invalid(const Pem& pem, const std::string& problem) {
    ERR_clear_error();
    return fail(Errc::invalid_argument, std::string(pem.name) + ": " + problem);
}

std::unexpected<Error> unusable(const Pem& pem) {
    const char* reason = ERR_reason_error_string(ERR_peek_last_error());
    return invalid(pem, std::string("cannot be used: ") +
                            (reason != nullptr ? reason : "unknown error"));
}

Result<std::vector<Certificate>> read_certificates(const Pem& pem) {
    const Bio bio = memory_bio(pem.text);
    std::vector<Certificate> certificates;
    while (X509* next = PEM_read_bio_X509(bio.get(), nullptr, no_passphrase, nullptr)) {
        certificates.emplace_back(next);
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) { // the normal end
        return invalid(pem, formatted("certificate {} is damaged", certificates.size() + 1));
    }
    if (certificates.empty()) {
        return invalid(pem, "contains no PEM certificate");
    }
    ERR_clear_error();
    return certificates;
}

Result<void> use_identity(SSL_CTX* context, const Pem& certificate, const Pem& key) {
    const auto chain = read_certificates(certificate);
    if (!chain) {
        return fail(chain.error());
    }
    const std::unique_ptr<EVP_PKEY, With<EVP_PKEY_free>> private_key(
        PEM_read_bio_PrivateKey(memory_bio(key.text).get(), nullptr, no_passphrase, nullptr));
    if (!private_key) {
        return invalid(key, "contains no unencrypted PEM private key");
    }
    X509* const leaf = chain->front().get();
    if (X509_check_private_key(leaf, private_key.get()) != 1) {
        return invalid(key, "does not match " + std::string(certificate.name));
    }
    if (SSL_CTX_use_cert_and_key(context, leaf, private_key.get(), nullptr, 1) != 1) {
        return unusable(certificate);
    }
    for (std::size_t i = 1; i < chain->size(); ++i) {
        if (SSL_CTX_add1_chain_cert(context, (*chain)[i].get()) != 1) {
            return unusable(certificate);
        }
    }
    return {};
}

Result<void> trust(SSL_CTX* context, const Pem& ca) {
    const auto authorities = read_certificates(ca);
    if (!authorities) {
        return fail(authorities.error());
    }
    for (const Certificate& authority : *authorities) {
        // A server sends the names, so that a browser can choose its certificate.
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get()) != 1 ||
            SSL_CTX_add_client_CA(context, authority.get()) != 1) {
            return unusable(ca);
        }
    }
    // An intermediate CA can be trusted without trusting everything else below its root.
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    return {};
}

Result<Context::Ptr> make_context(Context::Usage usage, const Pem& ca, const Pem& certificate,
                                  const Pem& key) {
    const bool client = usage == Context::TLS_CLIENT_USE;
    Context::Params params;
    params.verificationMode =
        client || !ca.text.empty() ? Context::VERIFY_STRICT : Context::VERIFY_NONE;
    params.loadDefaultCAs = client && ca.text.empty();
    params.cipherList = "ECDHE+AESGCM:ECDHE+CHACHA20"; // for TLS 1.2
    params.dhUse2048Bits = true; // unused, but OpenSSL may reject Poco's shorter default
    // Poco's default order starts with the slower X448, and puts P-256 last.
    params.ecdhCurve = "X25519:P-256:P-384:P-521";
    Context::Ptr context;
    try {
        // Otherwise Poco shuts OpenSSL down when the last context is destroyed.
        static std::once_flag once;
        std::call_once(once, Poco::Net::initializeSSL);
        context = new Context(usage, params);
        context->requireMinimumProtocol(Context::PROTO_TLSV1_2);
    } catch (const Poco::Exception& error) {
        return fail(Errc::invalid_argument, "cannot set up TLS: " + error.displayText());
    }
    SSL_CTX* const native = context->sslContext();
    // Poco's verification callback needs the configuration of a Poco::Util::Application.
    SSL_CTX_set_verify(native, params.verificationMode, nullptr);
    Result<void> loaded = ca.text.empty() ? Result<void>() : trust(native, ca);
    if (loaded && !certificate.text.empty()) {
        loaded = use_identity(native, certificate, key);
    }
    return loaded.transform([&] { return context; });
}

std::string format_time(const ASN1_TIME* time) {
    std::tm fields{};
    return ASN1_TIME_to_tm(time, &fields) == 1
               ? Poco::DateTimeFormatter::format(Poco::DateTime(fields),
                                                 Poco::DateTimeFormat::ISO8601_FORMAT)
               : "an invalid time";
}

} // namespace

Result<ServerTls> make_server_tls(const settings::TlsSettings& settings) {
    if (!settings.enabled()) {
        return ServerTls{.summary = "TLS off: the listener serves plain HTTP"};
    }
    auto context =
        make_context(Context::TLS_SERVER_USE, {"tls.client_ca", settings.client_ca},
                     {"tls.certificate", settings.certificate}, {"tls.key", settings.key});
    if (!context) {
        return fail(context.error());
    }
    (*context)->preferServerCiphers();
    // Sessions resume from tickets. With client certificates, that requires a session id context.
    (*context)->enableSessionCache(false, "queend");

    ServerTls tls{.context = {std::make_shared<Context::Ptr>(*context), (*context)->sslContext()}};
    const X509* leaf = SSL_CTX_get0_certificate(tls.context.get());
    const ASN1_TIME* begin = X509_get0_notBefore(leaf);
    const ASN1_TIME* end = X509_get0_notAfter(leaf);
    tls.summary = "TLS on: the certificate is valid until " + format_time(end) +
                  (settings.client_ca.empty() ? "" : "; clients need a certificate");
    if (X509_cmp_current_time(begin) > 0 || X509_cmp_current_time(end) < 0) {
        tls.warnings.push_back("tls.certificate: is valid only from " + format_time(begin) +
                               " to " + format_time(end) + ", so clients will reject it");
    }
    return tls;
}

Result<Context::Ptr> make_client_tls(const ClientTlsOptions& options) {
    auto context = make_context(Context::TLS_CLIENT_USE, {"the CA file", options.ca},
                                {"the client certificate", options.certificate},
                                {"the client key", options.key});
    if (!context) {
        return context;
    }
    // OpenSSL checks the host during the handshake. Poco would check it only afterwards.
    (*context)->enableExtendedCertificateVerification(false);
    X509_VERIFY_PARAM* const checks = SSL_CTX_get0_param((*context)->sslContext());
    const std::string& host = options.host;
    if (host.empty() || (X509_VERIFY_PARAM_set1_ip_asc(checks, host.c_str()) != 1 &&
                         X509_VERIFY_PARAM_set1_host(checks, host.data(), host.size()) != 1)) {
        return fail(Errc::invalid_argument, "the host name is not valid");
    }
    return context;
}

} // namespace queen::auth
