// The options for TLS, encryption, authentication and tenancy, and the checks across them.
#include "settings/security_options.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "settings/units.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::settings {
namespace {

using std::chrono::milliseconds;

/// Converts the keyword `none`, which means that the option is not set, to an empty string.
std::string if_any(std::string text) {
    return text == kNone ? std::string() : std::move(text);
}

/// Replaces each backslash-n with a line break. PEM text in an environment variable is often
/// escaped that way.
std::string with_line_breaks(std::string text) {
    for (std::size_t at = 0; (at = text.find("\\n", at)) != std::string::npos; ++at) {
        text.replace(at, 2, "\n");
    }
    return text;
}

/// Splits at commas and white space.
std::vector<std::string> split_keys(std::string_view text) {
    constexpr std::string_view kSeparators = ", \t\r\n";
    std::vector<std::string> keys;
    for (auto begin = text.find_first_not_of(kSeparators); begin != std::string_view::npos;) {
        const auto end = text.find_first_of(kSeparators, begin);
        keys.emplace_back(text.substr(begin, end - begin));
        begin = text.find_first_not_of(kSeparators, end);
    }
    return keys;
}

constexpr std::array kSecurity{
    Option{"tls.certificate",
           Type::secret,
           "",
           "none",
           0,
           0,
           "",
           "PEM certificate chain of the listener, or file:PATH. With a certificate, the broker "
           "serves only HTTPS.",
           {"QUEEN_TLS_CERTIFICATE"},
           [](Settings& s, Value v) {
               s.tls.certificate = with_line_breaks(if_any(std::move(v.text)));
           }},
    Option{"tls.key",
           Type::secret,
           "",
           "none",
           0,
           0,
           "",
           "Unencrypted PEM private key of the certificate, or file:PATH.",
           {"QUEEN_TLS_KEY"},
           [](Settings& s, Value v) { s.tls.key = with_line_breaks(if_any(std::move(v.text))); }},
    Option{"tls.client_ca",
           Type::secret,
           "",
           "none",
           0,
           0,
           "",
           "PEM certificate authorities, or file:PATH. If set, every client needs a certificate "
           "from one of them.",
           {"QUEEN_TLS_CLIENT_CA"},
           [](Settings& s, Value v) {
               s.tls.client_ca = with_line_breaks(if_any(std::move(v.text)));
           }},

    Option{"encryption.key",
           Type::secret,
           "",
           "none",
           0,
           0,
           "",
           "Key for the payloads of encrypted queues: 64 hex digits (256 bits), or file:PATH.",
           {"QUEEN_ENCRYPTION_KEY"},
           [](Settings& s, Value v) { s.encryption.key = if_any(std::move(v.text)); }},
    Option{.name = "encryption.decryption_keys",
           .type = Type::secret,
           .fallback = "none",
           .meaning = "Further keys that only decrypt, for key rotation: separated by commas or "
                      "white space, or file:PATH.",
           .env = {"QUEEN_DECRYPTION_KEYS"},
           .put =
               [](Settings& s, Value v) {
                   s.encryption.decryption_keys = split_keys(if_any(std::move(v.text)));
               }},

    Option{"auth.enabled",
           Type::boolean,
           "",
           "auto",
           0,
           0,
           "",
           "Require a JSON Web Token (JWT) on requests. Also set secret, public_key or jwks_url. "
           "auto means false, but the broker does not start with it if a key is set, or if listen "
           "is not a loopback address and clients need no certificate.",
           {"JWT_ENABLED"},
           [](Settings& s, Value v) { s.auth.enabled = v.flag; }},
    Option{"auth.algorithm",
           Type::choice,
           "",
           "HS256",
           0,
           0,
           "HS256|HS384|HS512|RS256|RS384|RS512|PS256|PS384|PS512|ES256|ES384|ES512|EdDSA|auto",
           "Token signature algorithm. With auto, the broker accepts every algorithm for which it "
           "has a key.",
           {"JWT_ALGORITHM"},
           [](Settings& s, Value v) { s.auth.algorithm = std::move(v.text); }},
    Option{"auth.secret",
           Type::secret,
           "",
           "none",
           0,
           0,
           "",
           "Shared secret of at least 32 bytes for HS256, HS384 and HS512, or file:PATH.",
           {"JWT_SECRET"},
           [](Settings& s, Value v) { s.auth.secret = if_any(std::move(v.text)); }},
    Option{"auth.public_key",
           Type::secret,
           "",
           "none",
           0,
           0,
           "",
           "PEM public key for the RS, PS, ES and EdDSA algorithms, or file:PATH.",
           {"JWT_PUBLIC_KEY"},
           [](Settings& s, Value v) {
               s.auth.public_key = with_line_breaks(if_any(std::move(v.text)));
           }},
    Option{"auth.jwks_url",
           Type::text,
           "",
           "none",
           0,
           0,
           "",
           "URL of the JSON Web Key Set (JWKS). Use https:// unless the network is private.",
           {"JWT_JWKS_URL"},
           [](Settings& s, Value v) { s.auth.jwks_url = if_any(std::move(v.text)); }},
    Option{"auth.jwks_refresh",
           Type::duration,
           "s",
           "1h",
           10 * kSecond,
           7 * 24 * kHour,
           "",
           "Interval between JWKS downloads. An unknown key id triggers an immediate download, at "
           "most once a minute.",
           {"JWT_JWKS_REFRESH_INTERVAL"},
           [](Settings& s, Value v) { s.auth.jwks_refresh = milliseconds(v.number); }},
    Option{"auth.jwks_timeout",
           Type::duration,
           "",
           "5s",
           100,
           kMinute,
           "",
           "Timeout for one JWKS download.",
           {"JWT_JWKS_TIMEOUT_MS"},
           [](Settings& s, Value v) { s.auth.jwks_timeout = milliseconds(v.number); }},
    Option{"auth.issuer",
           Type::text,
           "",
           "none",
           0,
           0,
           "",
           "Required token issuer. With none, any issuer is accepted.",
           {"JWT_ISSUER"},
           [](Settings& s, Value v) { s.auth.issuer = if_any(std::move(v.text)); }},
    Option{"auth.audience",
           Type::text,
           "",
           "none",
           0,
           0,
           "",
           "Required token audience. With none, any audience is accepted. jwks_url needs one.",
           {"JWT_AUDIENCE"},
           [](Settings& s, Value v) { s.auth.audience = if_any(std::move(v.text)); }},
    Option{"auth.audience_claim",
           Type::text,
           "",
           "aud",
           0,
           0,
           "",
           "Token claim that must contain the audience, such as client_id for Amazon Cognito "
           "access tokens.",
           {"JWT_AUDIENCE_CLAIM"},
           [](Settings& s, Value v) { s.auth.audience_claim = std::move(v.text); }},
    Option{"auth.clock_skew",
           Type::duration,
           "s",
           "30s",
           0,
           kHour,
           "",
           "Allowed clock difference between this broker and the token issuer.",
           {"JWT_CLOCK_SKEW"},
           [](Settings& s, Value v) { s.auth.clock_skew = milliseconds(v.number); }},
    Option{"auth.skip_paths",
           Type::texts,
           "",
           "[/health]",
           0,
           0,
           "",
           "Paths that are served without a token. Each must match exactly. The metrics cannot "
           "be listed.",
           {"JWT_SKIP_PATHS"},
           [](Settings& s, Value v) { s.auth.skip_paths = std::move(v.texts); }},
    Option{"auth.allowed_origins",
           Type::texts,
           "",
           "[]",
           0,
           0,
           "",
           "Web origins that may use the API without a token, such as http://queen.example:6632.",
           {"QUEEN_ALLOWED_ORIGINS"},
           [](Settings& s, Value v) { s.auth.allowed_origins = std::move(v.texts); }},
    Option{"auth.role_claim",
           Type::text,
           "",
           "role",
           0,
           0,
           "",
           "Token claim that contains a single role.",
           {"JWT_ROLES_CLAIM"},
           [](Settings& s, Value v) { s.auth.role_claim = std::move(v.text); }},
    Option{"auth.roles_claim",
           Type::text,
           "",
           "roles",
           0,
           0,
           "",
           "Token claim that contains a list of roles: a name, a path such as realm_access.roles, "
           "or scope.",
           {"JWT_ROLES_ARRAY_CLAIM"},
           [](Settings& s, Value v) { s.auth.roles_claim = std::move(v.text); }},
    Option{"auth.role_admin",
           Type::text,
           "",
           "admin",
           0,
           0,
           "",
           "Name of the role that has full access.",
           {"JWT_ROLE_ADMIN"},
           [](Settings& s, Value v) { s.auth.role_admin = std::move(v.text); }},
    Option{"auth.role_read_write",
           Type::text,
           "",
           "read-write",
           0,
           0,
           "",
           "Name of the role that can produce and consume messages, and configure queues.",
           {"JWT_ROLE_READ_WRITE"},
           [](Settings& s, Value v) { s.auth.role_read_write = std::move(v.text); }},
    Option{"auth.role_read_only",
           Type::text,
           "",
           "read-only",
           0,
           0,
           "",
           "Name of the role that has read-only access.",
           {"JWT_ROLE_READ_ONLY"},
           [](Settings& s, Value v) { s.auth.role_read_only = std::move(v.text); }},
    Option{"auth.role_write_only",
           Type::text,
           "",
           "write-only",
           0,
           0,
           "",
           "Name of the role that can push messages but cannot read them.",
           {"JWT_ROLE_WRITE_ONLY"},
           [](Settings& s, Value v) { s.auth.role_write_only = std::move(v.text); }},
    Option{.name = "auth.role_produce_consume",
           .type = Type::text,
           .fallback = "produce-consume",
           .meaning = "Name of the role that can produce and consume messages, but cannot change "
                      "an existing queue or a group's position.",
           .env = {"JWT_ROLE_PRODUCE_CONSUME"},
           .put = [](Settings& s, Value v) { s.auth.role_produce_consume = std::move(v.text); }},
    Option{.name = "auth.role_metrics",
           .type = Type::text,
           .fallback = "metrics",
           .meaning = "Name of the role that can read only the metrics.",
           .env = {"JWT_ROLE_METRICS"},
           .put = [](Settings& s, Value v) { s.auth.role_metrics = std::move(v.text); }},
    Option{.name = "auth.tenant_claim",
           .type = Type::text,
           .fallback = "auto",
           .meaning = "Token claim that binds a token to the tenant with this UUID. auto means "
                      "queen_tenant.",
           .env = {"JWT_TENANT_CLAIM"},
           .put = [](Settings& s, Value v) { s.auth.tenant_claim = std::move(v.text); }},
    Option{.name = "auth.queues_claim",
           .type = Type::text,
           .fallback = "auto",
           .meaning = "Token claim that limits a token to a list of queue patterns, such as "
                      "orders.*. auto means queen_queues.",
           .env = {"JWT_QUEUES_CLAIM"},
           .put = [](Settings& s, Value v) { s.auth.queues_claim = std::move(v.text); }},
    Option{.name = "auth.require_tenant_claim",
           .type = Type::boolean,
           .fallback = "auto",
           .meaning = "Reject tokens without the tenant claim, which otherwise reach every tenant. "
                      "The value * then grants all. auto means true if tenant_claim is set.",
           .env = {"JWT_REQUIRE_TENANT_CLAIM"},
           .put = [](Settings& s, Value v) { s.auth.require_tenant_claim = v.flag; }},
    Option{.name = "auth.require_queues_claim",
           .type = Type::boolean,
           .fallback = "auto",
           .meaning = "Reject tokens without the queues claim, which otherwise reach every queue. "
                      "The value * then grants all. auto means true if queues_claim is set.",
           .env = {"JWT_REQUIRE_QUEUES_CLAIM"},
           .put = [](Settings& s, Value v) { s.auth.require_queues_claim = v.flag; }},

    Option{"tenancy.header",
           Type::boolean,
           "",
           "false",
           0,
           0,
           "",
           "Read the tenant from the x-queen-tenant request header. Requires trusted_proxy.",
           {"QUEEN_TENANCY_HEADER"},
           [](Settings& s, Value v) { s.tenancy.header = v.flag; }},
    Option{
        "tenancy.trusted_proxy",
        Type::boolean,
        "",
        "false",
        0,
        0,
        "",
        "Confirm that clients can reach this broker only through a proxy that sets x-queen-tenant.",
        {"QUEEN_KV_TRUSTED_PROXY"},
        [](Settings& s, Value v) { s.tenancy.trusted_proxy = v.flag; }},
};

bool is_hex_key(std::string_view text) {
    return text.size() == 64 && text.find_first_not_of("0123456789abcdefABCDEF") == text.npos;
}

void check_encryption(Layers& layers) {
    if (layers.faulty("encryption.key")) {
        return;
    }
    const Held& key = layers.held("encryption.key");
    if (key.value.text != kNone && !is_hex_key(key.value.text)) {
        layers.complain(key.place, "encryption.key",
                        "is not a valid key; allowed: 64 hex digits (256 bits), or file:PATH");
    }
    constexpr std::string_view kOthers = "encryption.decryption_keys";
    const Held& others = layers.held(kOthers);
    const auto keys = split_keys(if_any(others.value.text));
    if (const auto bad = std::ranges::find_if_not(keys, is_hex_key); bad != keys.end()) {
        layers.complain(
            others.place, kOthers,
            formatted("entry {} is not a valid key; allowed: keys of 64 hex digits, separated by "
                      "commas or white space, or one file:PATH that lists them",
                      bad - keys.begin() + 1));
    } else if (!keys.empty() && key.value.text == kNone) {
        layers.complain(others.place, kOthers, "needs encryption.key");
    }
}

void check_tls(Layers& layers) {
    for (const auto& [option, needs] :
         {std::pair{"tls.certificate", "tls.key"}, std::pair{"tls.key", "tls.certificate"},
          std::pair{"tls.client_ca", "tls.certificate"}}) {
        const Held& held = layers.held(option);
        if (held.value.text == kNone) {
            continue;
        }
        if (!held.value.text.contains("-----BEGIN ")) {
            layers.complain(held.place, option,
                            "is not in PEM format; allowed: PEM text, or file:PATH of a PEM file");
        } else if (layers.held(needs).value.text == kNone && !layers.faulty(needs)) {
            layers.complain(held.place, option, std::string("needs ") + needs);
        }
    }
}

void check_url(Layers& layers) {
    const Held& url = layers.held("auth.jwks_url");
    const std::string& text = url.value.text;
    if (text == kNone || layers.faulty("auth.jwks_url")) {
        return;
    }
    constexpr std::string_view kPlain = "http://";
    if (!text.starts_with("https://") && !text.starts_with(kPlain)) {
        layers.complain(url.place, "auth.jwks_url",
                        "is not a valid URL; allowed: https://... or http://...");
        return;
    }
    if (text.starts_with(kPlain)) {
        const std::string host =
            text.substr(kPlain.size(), text.find_first_of(":/", kPlain.size()) - kPlain.size());
        const bool loopback =
            host.starts_with("127.") && host.find_first_not_of("0123456789.") == std::string::npos;
        if (host != "localhost" && !loopback) {
            layers.warnings().push_back(to_string(url.place) +
                                        ": auth.jwks_url: does not use TLS, so an attacker on the "
                                        "network can replace the keys; use https://");
        }
    }
}

void check_paths(Layers& layers) {
    const Held& paths = layers.held("auth.skip_paths");
    for (const std::string& path : paths.value.texts) {
        if (!path.starts_with('/') || !valid_utf8(path) ||
            path.find_first_of("?#%* ") != std::string::npos) {
            layers.complain(
                paths.place, "auth.skip_paths",
                shown(path) +
                    " is not a valid path; allowed: /path, without a query, escapes or wildcards");
        }
    }
}

/// Origins are compared as strings, so each must be written as a browser sends it.
void check_origins(Layers& layers) {
    const Held& origins = layers.held("auth.allowed_origins");
    for (const std::string& origin : origins.value.texts) {
        const auto valid = [&](std::string_view scheme, std::string_view default_port) {
            constexpr std::string_view kAuthority = "abcdefghijklmnopqrstuvwxyz0123456789.-_:[]";
            return origin.starts_with(scheme) && origin != scheme &&
                   !origin.ends_with(default_port) &&
                   origin.find_first_not_of(kAuthority, scheme.size()) == std::string::npos;
        };
        if (!valid("http://", ":80") && !valid("https://", ":443")) {
            layers.complain(origins.place, "auth.allowed_origins",
                            shown(origin) +
                                " is not a valid origin; allowed: http(s)://HOST[:PORT] in lower "
                                "case, without a path, a wildcard or the default port");
        }
    }
}

void check_roles(Layers& layers) {
    constexpr std::array<std::string_view, 6> kRoles{
        "auth.role_admin",      "auth.role_read_write",      "auth.role_read_only",
        "auth.role_write_only", "auth.role_produce_consume", "auth.role_metrics"};
    for (std::size_t i = 0; i < kRoles.size(); ++i) {
        for (std::size_t j = 0; j < i; ++j) {
            if (layers.held(kRoles[i]).value.text == layers.held(kRoles[j]).value.text) {
                layers.complain(layers.held(kRoles[i]).place, kRoles[i],
                                "has the same value as " + std::string(kRoles[j]) +
                                    "; give each role a unique name");
            }
        }
    }
}

} // namespace

std::span<const Option> security_options() {
    return kSecurity;
}

void check_security(Layers& layers) {
    check_encryption(layers);
    check_tls(layers);
    check_url(layers);
    check_paths(layers);
    check_origins(layers);
    check_roles(layers);
    const Held& header = layers.held("tenancy.header");
    if (header.value.flag && !layers.faulty("tenancy.trusted_proxy") &&
        !layers.held("tenancy.trusted_proxy").value.flag) {
        layers.complain(header.place, "tenancy.header",
                        "lets any client act as any tenant unless a proxy sets x-queen-tenant; if "
                        "a proxy does, also set tenancy.trusted_proxy (QUEEN_KV_TRUSTED_PROXY=1)");
    }
}

} // namespace queen::settings
