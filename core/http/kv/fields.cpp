#include "http/kv/fields.hpp"

#include "base/text/formatted.hpp"

#include <algorithm>

namespace queen::http::kv {
namespace {

constexpr std::size_t kMaxMembers = 256;

} // namespace

BodyObject read_fields(const Result<BodyValue>& value, std::string_view reason) {
    const auto unreadable = !value ? ": " + value.error().message
                            : value->has_more_children_than(kMaxMembers)
                                ? formatted(": more than {} elements", kMaxMembers)
                                : "";
    const bool readable = unreadable.empty() && value->is(json::Kind::object);
    BodyObject fields(readable ? value : BodyValue::parse("{}"),
                      {"op",     "ns",       "key",   "value",    "ttlSeconds", "forever",
                       "expect", "required", "delta", "min",      "max",        "keys",
                       "prefix", "after",    "limit", "keysOnly", "namespace",  "includeExpired",
                       "name",   "owner",    "slot",  "token",    "tenant",     "tenantId",
                       "_tenant"});
    if (!readable) {
        fields.reject_as(reason, "expected a JSON object" + unreadable);
    }
    for (const std::string_view name : {"tenant", "tenantId", "_tenant"}) {
        if (fields[name].exists()) {
            fields.reject_as("tenant_not_an_input",
                             std::string(name) +
                                 " is not allowed; the token or header selects the tenant");
        }
    }
    return fields;
}

bool read_flag(BodyObject& fields, std::string_view name) {
    if (fields[name].given() && !fields[name].is(json::Kind::boolean)) {
        fields.reject_as("bad_request", std::string(name) + " must be a boolean");
    }
    return fields[name].boolean().value_or(false);
}

std::int64_t read_integer(BodyObject& fields, std::string_view name, std::int64_t min,
                          std::int64_t max, std::string_view reason) {
    if (const auto value = fields[name].integer(); value && *value >= min && *value <= max) {
        return *value;
    }
    fields.reject_as(reason, formatted("{} must be an integer from {} to {}", name, min, max));
    return min;
}

std::chrono::seconds read_ttl(BodyObject& fields) {
    constexpr std::int64_t kMaxSeconds = 10'000'000'000; // about 300 years
    return std::chrono::seconds(read_integer(fields, "ttlSeconds", 1, kMaxSeconds, "bad_ttl"));
}

std::size_t read_op_name(BodyObject& fields, std::span<const std::string_view> names) {
    const auto found = std::ranges::find(names, fields["op"].text());
    if (found != names.end()) {
        return static_cast<std::size_t>(found - names.begin());
    }
    std::string detail = "op must be one of ";
    for (const std::string_view name : names) {
        detail.append(name).append(name == names.back() ? "" : ", ");
    }
    fields.reject_as("unknown_op", std::move(detail));
    return 0;
}

Validated<BodyValue> find_operations(std::string_view body, std::size_t max) {
    const auto root = BodyValue::parse(body);
    if (!root) {
        return std::unexpected(Rejection{"bad_body", "invalid JSON: " + root.error().message});
    }
    const BodyValue list = root->is(json::Kind::object) ? (*root)["operations"] : *root;
    if (root->has_more_children_than(max) || list.has_more_children_than(max)) {
        return std::unexpected(
            Rejection{"too_many_ops", formatted("operations has more than {} elements", max)});
    }
    if (!list.is(json::Kind::array)) {
        return std::unexpected(
            Rejection{"bad_body", "the body must be an array or have an operations array"});
    }
    return list;
}

} // namespace queen::http::kv
