#include "http/parsing/page_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "model/names.hpp"

#include <algorithm>

namespace queen::http {
namespace {

constexpr std::int32_t kMostListed = 1'000;

Result<std::optional<WallTime>> read_time(const Query& query, std::string_view name) {
    const auto text = query.text(name);
    if (!text) {
        return fail(text.error());
    }
    if (!*text || (*text)->empty()) {
        return std::optional<WallTime>{};
    }
    return read_time_limit(name, **text);
}

} // namespace

Result<WallTime> read_time_limit(std::string_view name, std::string_view text) {
    const auto time = parse_time(text);
    if (!time) {
        return fail(not_allowed(name, "a timestamp such as 2026-01-31T12:00:00Z", text));
    }
    return name == "to" ? std::chrono::floor<std::chrono::minutes>(*time) + std::chrono::minutes(1)
                        : *time;
}

Result<PageQuery> read_page(const Query& query, std::int32_t default_limit) {
    const auto limit = query.integer("limit", "a whole number (clamped to between 1 and 1000)");
    const std::string offsets = "a whole number from 0 to 2147483647";
    const auto offset = query.integer("offset", offsets);
    const auto from = read_time(query, "from");
    const auto to = read_time(query, "to");
    const auto after = query.text("after");
    for (const Error* error : {limit ? nullptr : &limit.error(), offset ? nullptr : &offset.error(),
                               from ? nullptr : &from.error(), to ? nullptr : &to.error(),
                               after ? nullptr : &after.error()}) {
        if (error != nullptr) {
            return fail(*error);
        }
    }
    PageQuery page;
    page.limit = std::clamp(limit->value_or(default_limit), 1, kMostListed);
    page.offset = offset->value_or(0);
    if (page.offset < 0) {
        return fail(not_allowed("offset", offsets, std::to_string(page.offset)));
    }
    page.from = *from;
    page.to = *to;
    if (page.from && page.to && *page.from >= *page.to) {
        return fail(Errc::invalid_argument, "from must not be later than to");
    }
    if (*after && !(*after)->empty()) {
        page.after = std::string(**after);
    }
    return page;
}

Result<std::int32_t> read_number(const Query& query, std::string_view name, std::int32_t fallback,
                                 std::int32_t least, std::int32_t most) {
    const std::string allowed = formatted("a whole number from {} to {}", least, most);
    const auto given = query.integer(name, allowed);
    if (!given) {
        return fail(given.error());
    }
    const std::int32_t value = given->value_or(fallback);
    if (value < least || value > most) {
        return fail(not_allowed(name, allowed, std::to_string(value)));
    }
    return value;
}

Result<std::optional<std::string>> read_filter(const Query& query, std::string_view name) {
    const auto text = query.text(name);
    if (!text) {
        return fail(text.error());
    }
    if (!*text || (*text)->empty()) {
        return std::optional<std::string>{};
    }
    if (auto ok = check_name(name, **text); !ok) {
        return fail(ok.error());
    }
    return std::optional(std::string(**text));
}

Result<Uuid> read_id(std::string_view field, std::string_view text) {
    const auto id = parse_uuid(text);
    if (!id) {
        return fail(Errc::not_found, not_allowed(field, "a UUID", text).message);
    }
    return *id;
}

} // namespace queen::http
