#include "broker/queues/redrive_origin.hpp"

#include "base/json/json.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

/// Starts the origin, which is always the last member.
constexpr std::string_view kMember = R"("queen.redrive":)";
/// A producer can write the header too, and sums of counts must not overflow.
constexpr std::int64_t kMaxDeliveries = 1'000'000'000;

} // namespace

std::optional<RedriveOrigin> origin_in(std::string_view headers) {
    const std::size_t at = headers.rfind(kMember);
    if (at == std::string_view::npos || at == 0 || (headers[at - 1] != ',' && at != 1)) {
        return std::nullopt;
    }
    // What remains is one value only if the member is the last one of the outermost object.
    headers.remove_prefix(at + kMember.size());
    const auto value = json::Document::parse(headers.substr(0, headers.rfind('}')));
    if (!value || value->root()["queue"].string().empty()) {
        return std::nullopt;
    }
    return RedriveOrigin{std::string(value->root()["queue"].string()),
                         std::clamp<std::int64_t>(value->root()["deliveries"].integer().value_or(0),
                                                  0, kMaxDeliveries)};
}

std::string with_origin(std::string_view headers, const RedriveOrigin& origin) {
    std::string result = without_origin(headers);
    result = !result.contains('"') ? "{" : result.substr(0, result.rfind('}')) + ",";
    return result.append(kMember) + R"({"queue":)" + json::quoted(origin.queue) +
           R"(,"deliveries":)" + std::to_string(origin.deliveries) +
           (origin.last_error.empty() ? "" : R"(,"lastError":)" + json::quoted(origin.last_error)) +
           "}}";
}

std::string without_origin(std::string_view headers) {
    if (!origin_in(headers)) {
        return std::string(headers);
    }
    const std::size_t separator = headers.rfind(kMember) - 1;
    return separator == 0 ? std::string() : std::string(headers.substr(0, separator)) + "}";
}

} // namespace queen::broker
