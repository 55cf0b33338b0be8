// Builds the TLS contexts of the listener and of clients from PEM text.
#pragma once
#include "base/result.hpp"
#include "settings/settings.hpp"

#include <Poco/Net/Context.h>

#include <memory>
#include <string>
#include <vector>

namespace queen::auth {

struct ServerTls {
    std::shared_ptr<SSL_CTX> context{}; ///< null: plain HTTP
    std::string summary{};              ///< one line for the log
    std::vector<std::string> warnings{};
};

/// @errors invalid_argument; the message names the option and never quotes the key
Result<ServerTls> make_server_tls(const settings::TlsSettings& settings);

struct ClientTlsOptions {
    std::string host{};               ///< name or IP address that the server must prove
    std::string ca{};                 ///< PEM; empty: trust the system's roots
    std::string certificate{}, key{}; ///< PEM; empty: no client certificate
};

/// @errors invalid_argument
Result<Poco::Net::Context::Ptr> make_client_tls(const ClientTlsOptions& options);

} // namespace queen::auth
