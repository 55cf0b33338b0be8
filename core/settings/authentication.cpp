#include "settings/authentication.hpp"

#include "settings/address.hpp"
#include "settings/security_options.hpp"

#include <Poco/String.h>

#include <algorithm>
#include <array>
#include <filesystem>

namespace queen::settings {
namespace {

constexpr std::string_view kAuthEnabled = "auth.enabled";
constexpr std::size_t kMinSecretBytes = 32; // RFC 7518, 3.2: at least the size of the hash

/// A claim that restricts a token.
struct ClaimOptions {
    std::string_view name, required; ///< the two options
    std::string_view fallback;       ///< the claim that `auto` means
};
constexpr std::array kClaimOptions{
    ClaimOptions{"auth.tenant_claim", "auth.require_tenant_claim", "queen_tenant"},
    ClaimOptions{"auth.queues_claim", "auth.require_queues_claim", "queen_queues"}};

bool is_given(const Layers& layers, std::string_view option) {
    return layers.held(option).value.text != kNone;
}

/// The options that are set, and make sense only with authentication.
std::vector<std::string_view> options_for_tokens(const Layers& layers) {
    std::vector<std::string_view> found;
    for (const std::string_view option :
         {"auth.secret", "auth.public_key", "auth.jwks_url", "auth.issuer", "auth.audience"}) {
        if (is_given(layers, option)) {
            found.push_back(option);
        }
    }
    if (!layers.held("sqs.keys").value.keys.empty()) {
        found.emplace_back("sqs.keys");
    }
    return found;
}

/// Rejects the set-ups that need auth.enabled to be stated.
void check_undecided(Layers& layers) {
    const std::string ways_out = ", but auth.enabled is not set; set it to true to require tokens, "
                                 "or to false to serve anyone (environment: JWT_ENABLED)";
    const auto given = options_for_tokens(layers);
    const Held& listen = layers.held("listen");
    const Address address{listen.value.text, static_cast<std::uint16_t>(listen.value.number)};
    if (!given.empty()) {
        layers.complain(layers.held(given.front()).place, given.front(), "is set" + ways_out);
    } else if (!address.loopback() && !is_given(layers, "tls.client_ca") &&
               !layers.faulty("tls.client_ca")) {
        layers.complain(listen.place, "listen",
                        format_address(address) + " is reachable from other machines" + ways_out);
    }
}

/// A JWT_ENABLED=false that is left over from compose.yaml must not override a mounted file.
void check_disabled(Layers& layers, const Held& in_file) {
    if (in_file.value.flag) {
        layers.complain(in_file.place, kAuthEnabled,
                        "is true, but " + to_string(layers.held(kAuthEnabled).place) +
                            " sets it to false; remove one of the two settings");
        return;
    }
    for (const std::string_view option : options_for_tokens(layers)) {
        layers.warnings().push_back(
            to_string(layers.held(option).place) + ": " + std::string(option) +
            ": has no effect while auth.enabled is false; set it to true to require tokens");
    }
}

/// Whether a person, a shell, Kubernetes or a template engine should have replaced the text.
bool is_placeholder(std::string_view text) {
    constexpr std::string_view kVariable = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
    return (text.starts_with("${") && text.ends_with('}')) ||
           (text.starts_with("$(") && text.ends_with(')')) ||
           (text.starts_with('<') && text.ends_with('>')) ||
           (text.starts_with("{{") && text.ends_with("}}")) ||
           (text.starts_with('$') && text.find_first_not_of(kVariable, 1) == text.npos);
}

/// Whether the text was meant as file:PATH.
bool is_path(std::string_view text) {
    std::error_code unreadable;
    return Poco::toLower(std::string(text)).starts_with("file:") ||
           std::filesystem::is_regular_file(text, unreadable);
}

/// @param subject precedes the message, if the option has several secrets
void check_secret(Layers& layers, const Place& place, std::string_view option,
                  const std::string& subject, std::string_view secret) {
    if (is_placeholder(secret)) {
        layers.complain(place, option,
                        subject + "is a variable that was not expanded, so anyone can guess it; "
                                  "write the secret itself, or file:PATH");
    } else if (is_path(secret)) {
        layers.complain(place, option,
                        subject + "is the name of a file, so anyone can guess it; to read the "
                                  "secret from that file, write file:PATH");
    } else if (secret.size() < kMinSecretBytes) {
        layers.complain(place, option,
                        subject + "is shorter than 32 bytes, so it can be guessed; create one with "
                                  "`openssl rand -hex 32`, or set auth.enabled to false to serve "
                                  "anyone");
    }
}

void check_algorithm(Layers& layers) {
    const Held& enabled = layers.held(kAuthEnabled);
    const Held& algorithm = layers.held("auth.algorithm");
    const std::string_view name = algorithm.value.text;
    const Place& place = algorithm.built_in ? enabled.place : algorithm.place;
    const bool shared = is_given(layers, "auth.secret");
    const bool asymmetric =
        is_given(layers, "auth.public_key") || is_given(layers, "auth.jwks_url");
    if (!shared && !asymmetric) {
        layers.complain(enabled.place, kAuthEnabled,
                        "is true but no verification key is configured; set auth.secret, "
                        "auth.public_key or auth.jwks_url");
    } else if (name.starts_with("HS") && !shared) {
        layers.complain(place, "auth.algorithm",
                        std::string(name) +
                            " needs auth.secret; allowed with the configured key: "
                            "RS256 to RS512, PS256 to PS512, ES256 to ES512, EdDSA, auto");
    } else if (!name.starts_with("HS") && name != kAuto && !asymmetric) {
        layers.complain(place, "auth.algorithm",
                        std::string(name) + " needs auth.public_key or auth.jwks_url; allowed with "
                                            "the configured key: HS256, HS384, HS512, auto");
    }
}

void check_audience(Layers& layers) {
    if (is_given(layers, "auth.audience") || layers.faulty("auth.audience")) {
        return;
    }
    if (const Held& claim = layers.held("auth.audience_claim"); claim.value.text != "aud") {
        layers.complain(claim.place, "auth.audience_claim", "needs auth.audience");
    } else if (is_given(layers, "auth.jwks_url")) {
        layers.complain(layers.held("auth.jwks_url").place, "auth.jwks_url",
                        "needs auth.audience, or the provider's tokens for other applications "
                        "would be valid; set it to the aud of the broker's tokens, or also name "
                        "another claim in auth.audience_claim");
    }
}

bool is_metrics_path(const std::string& path) {
    return path == "/metrics" || path.starts_with("/metrics/");
}

void check_enabled(Layers& layers) {
    check_algorithm(layers);
    check_audience(layers);
    if (const Held& secret = layers.held("auth.secret"); secret.value.text != kNone) {
        check_secret(layers, secret.place, "auth.secret", "", secret.value.text);
    }
    for (const SqsKey& key : layers.held("sqs.keys").value.keys) {
        check_secret(layers, key.place, "sqs.keys", "the secret of " + key.id + " ", key.secret);
    }
    const Held& paths = layers.held("auth.skip_paths");
    if (std::ranges::any_of(paths.value.texts, is_metrics_path)) {
        layers.complain(paths.place, "auth.skip_paths",
                        "lists the metrics, which name the queues of every tenant; remove /metrics "
                        "and /metrics/prometheus, and give the scraper a token with the role " +
                            layers.held("auth.role_metrics").value.text);
    }
    for (const std::string& path : paths.value.texts) {
        if (path.starts_with("/api/")) {
            layers.warnings().push_back(to_string(paths.place) +
                                        ": auth.skip_paths: anyone can use " + path +
                                        " without a token");
        }
    }
}

/// Identity providers leave out a claim that is empty or too long, which must not lift its limit.
void resolve_claims(Layers& layers) {
    for (const ClaimOptions& claim : kClaimOptions) {
        Value& name = layers.held(claim.name).value;
        if (Value& required = layers.held(claim.required).value; required.text == kAuto) {
            required.flag = name.text != kAuto;
            required.text.clear();
        }
        if (name.text == kAuto) {
            name.text = claim.fallback;
        }
    }
}

} // namespace

void resolve_authentication(Layers& layers, const Held& in_file) {
    resolve_claims(layers);
    for (const std::string_view option :
         {"auth.enabled", "auth.algorithm", "auth.secret", "auth.public_key", "auth.jwks_url"}) {
        if (layers.faulty(option)) { // the value is not the intended one
            return;
        }
    }
    Value& enabled = layers.held(kAuthEnabled).value;
    if (enabled.text == kAuto) {
        check_undecided(layers);
        enabled.text.clear();
    } else if (enabled.flag) {
        check_enabled(layers);
    } else {
        check_disabled(layers, in_file);
    }
}

} // namespace queen::settings
