#include "auth/verifier.hpp"

#include "base/await.hpp"
#include "base/json/json.hpp"
#include "base/text/base64.hpp"
#include "base/text/text.hpp"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <limits>

namespace queen::auth {
namespace {

using json::Kind;
using json::Value;
using std::chrono::seconds;

std::unexpected<Refusal> refuse(Refusal refusal) {
    return std::unexpected<Refusal>(refusal);
}

/// Converts a NumericDate to whole seconds since the epoch, rounding down. Values far beyond the
/// range of any clock are clamped. Returns nullopt if the value is not a number.
std::optional<seconds> date_of(const Value& value) {
    if (!value.is(Kind::number)) {
        return std::nullopt;
    }
    if (const auto whole = value.integer()) {
        constexpr std::int64_t kFar = std::int64_t{1} << 53;
        return seconds{std::clamp(*whole, -kFar, kFar)};
    }
    const double real = std::strtod(std::string(value.raw_number()).c_str(), nullptr);
    return seconds{static_cast<std::int64_t>(std::clamp(std::floor(real), -9e15, 9e15))};
}

bool names(const Value& audience, std::string_view wanted) {
    if (audience.is(Kind::string)) {
        return audience.string() == wanted;
    }
    for (std::size_t i = 0; i < audience.size(); ++i) {
        if (audience.is(Kind::array) && audience.at(i).is(Kind::string) &&
            audience.at(i).string() == wanted) {
            return true;
        }
    }
    return false;
}

/// The claim with this name or, failing that, at this dotted path. Names may contain dots, as in
/// `resource_access.queen.example.roles`, so the longest name that exists wins at each level.
Value find_claim(Value object, std::string_view path) {
    while (object[path].is(Kind::missing)) {
        std::string_view parent = path;
        do {
            const std::size_t dot = parent.rfind('.');
            if (dot == std::string_view::npos) {
                return {};
            }
            parent = parent.substr(0, dot);
        } while (!object[parent].is(Kind::object));
        object = object[parent];
        path.remove_prefix(parent.size() + 1);
    }
    return object[path];
}

void add_role(Roles& roles, std::string_view text, const Rules& rules) {
    if (text.empty()) { // also a claim that is missing or not a string
        return;
    }
    if (text == rules.admin) {
        roles.add(Role::admin);
    } else if (text == rules.read_write) {
        roles.add(Role::read_write);
    } else if (text == rules.read_only) {
        roles.add(Role::read_only);
    } else if (text == rules.write_only) {
        roles.add(Role::write_only);
    } else if (text == rules.produce_consume) {
        roles.add(Role::produce_consume);
    } else if (text == rules.metrics) {
        roles.add(Role::metrics);
    }
}

/// Only scopes are split at spaces. In any other claim, "billing admin" must not grant "admin".
void add_string_claim(Roles& roles, std::string_view claim, std::string_view text,
                      const Rules& rules) {
    add_role(roles, text, rules);
    if (claim != "scope" && claim != "scp") {
        return;
    }
    while (!text.empty()) {
        const std::string_view scope = text.substr(0, text.find(' '));
        add_role(roles, scope, rules);
        text.remove_prefix(std::min(scope.size() + 1, text.size()));
    }
}

Roles roles_of(const Value& claims, const Rules& rules) {
    Roles roles;
    add_string_claim(roles, rules.role_claim, find_claim(claims, rules.role_claim).string(), rules);
    const Value list = find_claim(claims, rules.roles_claim);
    add_string_claim(roles, rules.roles_claim, list.string(), rules);
    for (std::size_t i = 0; list.is(Kind::array) && i < list.size(); ++i) {
        add_role(roles, list.at(i).string(), rules);
    }
    return roles;
}

/// A list of patterns, or a single one. @return nullopt for any other value
std::optional<std::vector<std::string>> patterns_of(const Value& claim) {
    if (claim.is(Kind::string)) {
        return std::vector{std::string(claim.string())};
    }
    if (!claim.is(Kind::array)) {
        return std::nullopt;
    }
    std::vector<std::string> patterns;
    for (std::size_t i = 0; i < claim.size(); ++i) {
        if (!claim.at(i).is(Kind::string)) {
            return std::nullopt;
        }
        patterns.emplace_back(claim.at(i).string());
    }
    return patterns;
}

/// A malformed restriction, even null, makes the token invalid. Ignoring it would lift it.
std::expected<Identity, Refusal> identity_of(const Value& claims, const Rules& rules) {
    Identity identity{std::string(claims["sub"].string()), roles_of(claims, rules)};
    if (const Value claim = find_claim(claims, rules.tenant_claim); claim.is(Kind::missing)) {
        if (rules.requires_tenant) {
            return refuse(Refusal::no_tenant);
        }
    } else if (const auto tenant = parse_uuid(claim.string())) {
        identity.tenant = to_string(*tenant);
    } else if (!rules.requires_tenant || claim.string() != "*") {
        return refuse(Refusal::bad_tenant);
    }
    if (const Value claim = find_claim(claims, rules.queues_claim); claim.is(Kind::missing)) {
        if (rules.requires_queues) {
            return refuse(Refusal::no_queues);
        }
    } else if (auto patterns = patterns_of(claim); !patterns) {
        return refuse(Refusal::bad_queues);
    } else if (!rules.requires_queues || std::ranges::find(*patterns, "*") == patterns->end()) {
        identity.queues.patterns = std::move(patterns);
    }
    return identity;
}

/// Validates exp, nbf and iat against `now`. Each is optional, but a value that is not a number
/// fails its check.
std::expected<void, Refusal> check_times(const Value& claims, WallTime now, seconds skew) {
    const auto at = std::chrono::floor<seconds>(now.time_since_epoch());
    const auto given = [&](std::string_view name) { return !claims[name].is(Kind::missing); };
    if (given("exp")) {
        const auto end = date_of(claims["exp"]);
        if (!end || at >= *end + skew) { // RFC 7519, 4.1.4: invalid from exp onwards
            return refuse(Refusal::expired);
        }
    }
    if (given("nbf")) {
        const auto begin = date_of(claims["nbf"]);
        if (!begin || at + skew < *begin) {
            return refuse(Refusal::not_yet_valid);
        }
    }
    if (given("iat")) {
        const auto issued = date_of(claims["iat"]);
        if (!issued || at + skew < *issued) {
            return refuse(Refusal::issued_in_future);
        }
    }
    return {};
}

/// Splits a token into header, payload and signature. Returns false unless it has exactly three
/// parts.
bool split(std::string_view token, std::string_view (&parts)[3]) {
    for (std::size_t i = 0; i < 3; ++i) {
        const std::size_t dot = token.find('.');
        if ((dot == std::string_view::npos) != (i == 2)) {
            return false;
        }
        parts[i] = token.substr(0, dot);
        token.remove_prefix(std::min(dot == std::string_view::npos ? dot : dot + 1, token.size()));
    }
    return true;
}

} // namespace

std::string_view text_of(Refusal refusal) {
    switch (refusal) {
    case Refusal::bad_header:
        return "Bad token header";
    case Refusal::unsupported_algorithm:
        return "Unsupported token algorithm";
    case Refusal::unknown_key:
        return "Unknown key ID";
    case Refusal::bad_signature:
        return "Invalid token signature";
    case Refusal::expired:
        return "Token has expired";
    case Refusal::not_yet_valid:
        return "Token not yet valid";
    case Refusal::issued_in_future:
        return "Token issued in the future";
    case Refusal::wrong_issuer:
        return "Invalid token issuer";
    case Refusal::wrong_audience:
        return "Invalid token audience";
    case Refusal::bad_tenant:
        return "Invalid token tenant";
    case Refusal::no_tenant:
        return "Token has no tenant claim";
    case Refusal::no_queues:
        return "Token has no queues claim";
    case Refusal::bad_queues:
        return "Invalid token queues";
    }
    return "Bad token header";
}

Verifier::Verifier(Rules rules, std::vector<Key> keys, std::shared_ptr<KeySource> published,
                   WallClock clock)
    : rules_(std::move(rules)), keys_(std::move(keys)), published_(std::move(published)),
      clock_(std::move(clock)) {}

std::expected<Identity, Refusal> Verifier::verify(std::string_view token) const {
    std::string_view parts[3];
    if (token.size() > kMaxTokenBytes || !split(token, parts)) {
        return refuse(Refusal::bad_header);
    }
    const auto header = read_header(parts[0]);
    if (!header) {
        return refuse(header.error());
    }
    const auto signature = from_base64url(parts[2]);
    if (!signature) {
        return refuse(Refusal::bad_signature);
    }
    const std::string_view signed_text = token.substr(0, parts[0].size() + 1 + parts[1].size());
    if (auto fits = check_signature(*header, signed_text, *signature); !fits) {
        return refuse(fits.error());
    }
    const auto payload = from_base64url(parts[1]);
    const auto document = payload ? json::Document::parse(*payload)
                                  : Result<json::Document>(fail(Errc::invalid_argument, ""));
    if (!document || !document->root().is(Kind::object)) {
        return refuse(Refusal::bad_header); // correctly signed, but not a JSON object
    }
    const Value claims = document->root();
    if (auto times = check_times(claims, clock_(), rules_.skew); !times) {
        return refuse(times.error());
    }
    if (!rules_.issuer.empty() && claims["iss"].string() != rules_.issuer) {
        return refuse(Refusal::wrong_issuer);
    }
    if (!rules_.audience.empty() &&
        !names(find_claim(claims, rules_.audience_claim), rules_.audience)) {
        return refuse(Refusal::wrong_audience);
    }
    return identity_of(claims, rules_);
}

Task<> Verifier::await_keys(Workers& workers) const {
    co_await suspend([this](const Resume<void>& resume) { published_->after_reload(resume); });
    co_await switch_to(workers);
}

std::expected<Verifier::Header, Refusal> Verifier::read_header(std::string_view part) const {
    const auto text = from_base64url(part);
    const auto document =
        text ? json::Document::parse(*text) : Result<json::Document>(fail(Errc::internal, ""));
    if (!document || !document->root().is(Kind::object) ||
        !document->root()["alg"].is(Kind::string)) {
        return refuse(Refusal::bad_header);
    }
    const Value root = document->root();
    // No header extension is supported, so `crit` makes the token invalid (RFC 7515, 4.1.11).
    if (!root["crit"].is(Kind::missing) ||
        !(root["kid"].is(Kind::missing) || root["kid"].is(Kind::string))) {
        return refuse(Refusal::bad_header);
    }
    const auto algorithm = algorithm_of(root["alg"].string());
    if (!algorithm || (rules_.algorithm && *rules_.algorithm != *algorithm) ||
        !offered(family_of(*algorithm))) {
        return refuse(Refusal::unsupported_algorithm);
    }
    return Header{*algorithm, std::string(root["kid"].string())};
}

/// Whether a key of this family may be available. A JWKS can gain a public key of any family at any
/// time, but never supplies an HMAC secret.
bool Verifier::offered(Family family) const {
    return (published_ && family != Family::hmac) ||
           std::ranges::any_of(keys_, [&](const Key& key) { return key.family() == family; });
}

std::expected<void, Refusal> Verifier::check_signature(const Header& header, std::string_view text,
                                                       std::string_view signature) const {
    const Family family = family_of(header.algorithm);
    for (const Key& key : keys_) {
        if (key.verifies(header.algorithm, text, signature)) {
            return {};
        }
    }
    if (published_ && family != Family::hmac) {
        const auto keys = published_->keys();
        std::vector<const NamedKey*> candidates;
        for (const NamedKey& key : *keys) {
            if (key.key.family() == family && (!key.only || *key.only == header.algorithm) &&
                (header.key_id.empty() || key.id == header.key_id)) {
                candidates.push_back(&key);
            }
        }
        // A set may list one id several times. A token without an id needs a set with only one.
        const auto has_first_id = [&](const NamedKey* key) { return key->id == candidates[0]->id; };
        const auto verifies = [&](const NamedKey* key) {
            return key->key.verifies(header.algorithm, text, signature);
        };
        if (!candidates.empty() && std::ranges::all_of(candidates, has_first_id)) {
            return std::ranges::any_of(candidates, verifies) ? std::expected<void, Refusal>()
                                                             : refuse(Refusal::bad_signature);
        }
        published_->missed();
        return refuse(Refusal::unknown_key);
    }
    return refuse(Refusal::bad_signature);
}

} // namespace queen::auth
