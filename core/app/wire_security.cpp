// Prepares TLS, encryption and authentication.
#include "app/broker_parts.hpp"
#include "auth/authenticator.hpp"
#include "auth/tls_context.hpp"
#include "auth/verifier.hpp"
#include "model/encryption.hpp"

#include <Poco/Logger.h>

namespace queen::app {

Result<void> BrokerApp::Parts::prepare_security(const std::stop_token&) {
    auto& logger = Poco::Logger::get("queend");
    const auto listener_tls = auth::make_server_tls(settings.tls);
    if (!listener_tls) {
        return fail(listener_tls.error());
    }
    tls = listener_tls->context;
    logger.information(listener_tls->summary);
    for (const auto& warning : listener_tls->warnings) {
        logger.warning(warning);
    }
    if (!settings.encryption.key.empty()) {
        auto made = Cipher::from_hex(settings.encryption.key, settings.encryption.decryption_keys);
        if (!made) {
            return fail(made.error().code, "encryption.key: " + made.error().message);
        }
        cipher = std::make_shared<const Cipher>(std::move(*made));
    }
    logger.information(
        cipher ? "encryption on: encrypted queues use AES-256-GCM"
               : "encryption off: encrypted queues reject messages until encryption.key is set");
    if (const auto others = settings.encryption.decryption_keys.size(); others > 0) {
        logger.information("further keys for decryption: " + std::to_string(others));
    }
    if (settings.auth.enabled) {
        key_reader = std::make_unique<TickerThread>(clock);
        auto made =
            auth::make_verifier(settings.auth, {*key_reader, clock, [](const std::string& line) {
                                                    Poco::Logger::get("queend").warning(line);
                                                }});
        if (!made) {
            return fail(std::move(made).error());
        }
        verifier = std::move(*made);
    }
    logger.information(verifier ? "authentication on: algorithm " + settings.auth.algorithm
                                : std::string("authentication off: requests need no token"));
    if (settings.tenancy.header) {
        logger.information("tenancy on: the x-queen-tenant header selects the tenant");
    }
    return {};
}

} // namespace queen::app
