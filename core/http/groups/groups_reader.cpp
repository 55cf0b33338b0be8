#include "http/groups/groups_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/query.hpp"
#include "model/names.hpp"

#include <string>

namespace queen::http {
namespace {

constexpr std::string_view kTimes = "a time such as \"2026-11-03T09:15:27Z\"";

bool blank(std::string_view body) noexcept {
    return body.find_first_not_of(" \t\r\n") == std::string_view::npos;
}

/// A blank body counts as an empty object.
Result<BodyValue> parse_group_body(std::string_view body) {
    if (blank(body)) {
        return BodyValue::parse("{}");
    }
    if (body.size() > kMaxGroupBodyBytes) {
        return fail(Errc::too_large, formatted("the body must not exceed {} bytes, got {}",
                                               kMaxGroupBodyBytes, body.size()));
    }
    return BodyValue::parse_object(body);
}

} // namespace

std::expected<SeekTarget, GroupBodyError> read_seek(std::string_view body, bool one_partition) {
    const auto value = parse_group_body(body);
    BodyObject root(value, {"toEnd", "timestamp", "offset"});
    const bool to_end = root.boolean("toEnd", one_partition && blank(body));
    const BodyValue timestamp = root["timestamp"];
    std::optional<std::int64_t> offset;
    if (!to_end && !timestamp.given() && root["offset"].given()) {
        offset = root["offset"].integer();
        if (!one_partition || offset.value_or(-1) < 0) {
            root.reject(one_partition ? "offset must be a whole number from 0"
                                      : "a seek to an offset needs a partition");
        }
    } else if (to_end == timestamp.given()) {
        root.reject(std::string("Must specify toEnd=true or a timestamp") +
                    (to_end ? ", not both" : ""));
    }
    // A time must be a string, because a number has no unit and no epoch.
    const auto to = parse_time(timestamp.text());
    if (timestamp.given() && !to) {
        const std::string sent =
            timestamp.is(json::Kind::number) ? std::string(timestamp.bytes()) : timestamp.text();
        root.reject(not_allowed("timestamp", kTimes, sent).message);
    }
    if (!root.ok()) {
        return std::unexpected(GroupBodyError{root.finish().error(), !value});
    }
    return SeekTarget{to, offset, !offset && root["offset"].given()};
}

Result<std::optional<std::string>> read_seek_partition(std::string_view body) {
    BodyObject root(parse_group_body(body), {"partition"});
    if (!root["partition"].given()) {
        return root.finish(std::optional<std::string>());
    }
    std::string partition = root.required("partition");
    root.check(check_name("partition", partition));
    return root.finish(std::optional(std::move(partition)));
}

std::expected<WallTime, GroupBodyError> read_subscription(std::string_view body) {
    const auto value = parse_group_body(body);
    BodyObject root(value, {"subscriptionTimestamp"});
    if (const auto from = parse_time(root["subscriptionTimestamp"].text())) {
        return *from;
    }
    root.reject(root["subscriptionTimestamp"].given()
                    ? "subscriptionTimestamp is invalid; allowed: " + std::string(kTimes)
                    : "subscriptionTimestamp is required");
    return std::unexpected(GroupBodyError{root.finish().error(), !value});
}

} // namespace queen::http
