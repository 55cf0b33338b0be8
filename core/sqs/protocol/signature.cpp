#include "sqs/protocol/signature.hpp"

#include "base/text/text.hpp"
#include "sqs/protocol/digest.hpp"
#include "sqs/protocol/query_protocol.hpp"

#include <strings.h>

#include <algorithm>

namespace queen::sqs {
namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";
constexpr std::string_view kTerminator = "aws4_request";
constexpr std::chrono::minutes kMaxSkew{15};
constexpr std::chrono::seconds kMaxLifetime = std::chrono::hours(7 * 24);

/// The parts that are not empty.
std::vector<std::string_view> split(std::string_view text, std::string_view separators) {
    std::vector<std::string_view> parts;
    while (!text.empty()) {
        const std::string_view part = text.substr(0, text.find_first_of(separators));
        if (!part.empty()) {
            parts.push_back(part);
        }
        text.remove_prefix(std::min(part.size() + 1, text.size()));
    }
    return parts;
}

std::string_view value_in(const Form& fields, std::string_view name) {
    const auto found = std::ranges::find(fields, name, &Form::value_type::first);
    return found != fields.end() ? found->second : std::string_view();
}

/// The fields of the Authorization header, under the names that they have in a presigned URL.
Form header_fields(const http::Request& request) {
    Form fields;
    for (const std::string_view part : split(request.header("authorization"), ", ")) {
        const std::size_t equals = part.find('=');
        if (equals == std::string_view::npos) {
            fields.emplace_back("X-Amz-Algorithm", part);
        } else {
            fields.emplace_back("X-Amz-" + std::string(part.substr(0, equals)),
                                part.substr(equals + 1));
        }
    }
    fields.emplace(fields.begin(), "X-Amz-Date", request.header("x-amz-date"));
    return fields;
}

std::optional<WallTime> parse_timestamp(std::string text) {
    if (text.size() != 16 || text.back() != 'Z') {
        return std::nullopt;
    }
    return parse_time(text.insert(13, ":").insert(11, ":").insert(6, "-").insert(4, "-"));
}

/// The path as sent is encoded a second time.
std::string canonical_path(std::string_view path) {
    std::string canonical;
    for (const std::string_view segment : split(path, "/")) {
        canonical.append("/").append(percent_encode(segment));
    }
    return canonical.empty() || path.ends_with('/') ? canonical + "/" : canonical;
}

std::string canonical_query(Form parameters) {
    std::erase_if(parameters, [](const auto& pair) { return pair.first == "X-Amz-Signature"; });
    for (auto& [name, value] : parameters) {
        name = percent_encode(name);
        value = percent_encode(value);
    }
    std::ranges::sort(parameters);
    std::string canonical;
    for (const auto& [name, value] : parameters) {
        canonical.append(canonical.empty() ? "" : "&").append(name).append("=").append(value);
    }
    return canonical;
}

/// The values of a repeated header are joined, so that none can be added.
std::string canonical_header(const http::Request& request, std::string_view name) {
    std::string line = std::string(name) + ":";
    std::string_view separator;
    for (const auto& [key, value] : request.headers) {
        if (key.size() == name.size() && strncasecmp(key.data(), name.data(), name.size()) == 0) {
            line += std::exchange(separator, ",");
            std::string_view space;
            for (const std::string_view word : split(value, " \t")) {
                line.append(std::exchange(space, " ")).append(word);
            }
        }
    }
    return line + "\n";
}

std::string sign(std::string_view canonical_request, const Signature& signature,
                 std::string_view secret) {
    std::string key = "AWS4" + std::string(secret);
    std::string scope;
    for (const std::string_view part : std::initializer_list<std::string_view>{
             signature.day, signature.region, signature.service, kTerminator}) {
        key = hmac_sha256(key, part);
        scope.append(scope.empty() ? "" : "/").append(part);
    }
    return to_hex(hmac_sha256(key, std::string(kAlgorithm) + "\n" + signature.timestamp + "\n" +
                                       scope + "\n" + to_hex(sha256(canonical_request))));
}

ApiResult<void> check_scope(const Signature& signature, WallTime now) {
    const auto signed_at = parse_timestamp(signature.timestamp);
    if (!signed_at) {
        return fail(kIncompleteSignature, "X-Amz-Date must have the form 20260102T030405Z.");
    }
    if (signature.service != "sqs" || signature.day != signature.timestamp.substr(0, 8)) {
        return fail(kSignatureDoesNotMatch,
                    "The credential must be scoped to the service sqs and the day of X-Amz-Date.");
    }
    if (now < *signed_at - kMaxSkew || now > *signed_at + signature.lifetime.value_or(kMaxSkew)) {
        return fail(kSignatureDoesNotMatch, "Signature expired: it was made at " +
                                                signature.timestamp + ", and the time is now " +
                                                format_micros(now) + ".");
    }
    return {};
}

} // namespace

ApiResult<Signature> read_signature(const http::Request& request) {
    const bool presigned = request.header("authorization").empty();
    const auto fields = presigned ? parse_form(request.query) : header_fields(request);
    if (!fields) {
        return fail(fields.error());
    }
    const auto field = [&fields](std::string_view name) { return value_in(*fields, name); };
    if (presigned && field("X-Amz-Signature").empty()) {
        return fail(kMissingAuthentication, "The request is not signed.");
    }
    const auto credential = split(field("X-Amz-Credential"), "/");
    if (field("X-Amz-Algorithm") != kAlgorithm || credential.size() != 5 ||
        credential[4] != kTerminator || field("X-Amz-Signature").empty()) {
        return fail(kIncompleteSignature, "The request needs an AWS4-HMAC-SHA256 signature with "
                                          "Credential, SignedHeaders and Signature.");
    }
    Signature signature{.key_id = std::string(credential[0]),
                        .day = std::string(credential[1]),
                        .region = std::string(credential[2]),
                        .service = std::string(credential[3]),
                        .signed_headers = std::string(field("X-Amz-SignedHeaders")),
                        .timestamp = std::string(field("X-Amz-Date")),
                        .value = std::string(field("X-Amz-Signature")),
                        .lifetime = std::nullopt};
    if (const auto expires = field("X-Amz-Expires"); presigned && !expires.empty()) {
        signature.lifetime.emplace(parse_int(expires).value_or(0));
        if (signature.lifetime->count() < 1 || *signature.lifetime > kMaxLifetime) {
            return fail(kIncompleteSignature, "X-Amz-Expires must be from 1 to 604800.");
        }
    }
    return signature;
}

ApiResult<void> verify_signature(const http::Request& request, const Signature& signature,
                                 std::string_view secret, WallTime now) {
    if (auto scope = check_scope(signature, now); !scope) {
        return scope;
    }
    const auto names = split(signature.signed_headers, ";");
    if (std::ranges::adjacent_find(names, std::greater_equal()) != names.end()) {
        return fail(kIncompleteSignature, "SignedHeaders must be sorted and distinct.");
    }
    for (const std::string_view name : {"host", "x-amz-target"}) {
        if (!request.header(name).empty() && !std::ranges::binary_search(names, name)) {
            return fail(kIncompleteSignature,
                        "The header " + std::string(name) + " must be signed.");
        }
    }
    auto query = parse_form(request.query);
    if (!query) {
        return fail(std::move(query.error()));
    }
    std::string canonical = request.method + "\n" + canonical_path(request.path) + "\n" +
                            canonical_query(std::move(*query)) + "\n";
    for (const std::string_view name : names) {
        canonical += canonical_header(request, name);
    }
    canonical += "\n" + signature.signed_headers + "\n" + to_hex(sha256(request.body));
    if (!equal_in_constant_time(sign(canonical, signature, secret), signature.value)) {
        return fail(kSignatureDoesNotMatch,
                    "The signature does not match the request. Check the secret access key, and "
                    "that no proxy changes the Host header or the path.");
    }
    return {};
}

} // namespace queen::sqs
