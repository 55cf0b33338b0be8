#include "broker/timers/cron.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"

#include <Poco/RegularExpression.h>
#include <Poco/String.h>
#include <Poco/StringTokenizer.h>

#include <algorithm>
#include <array>
#include <bit>

namespace queen::broker {
namespace {

constexpr std::size_t kMaxExpressionBytes = 512;
constexpr std::size_t kMaxZoneBytes = 64;

struct Field {
    std::uint64_t Cron::* bits;
    std::string_view label;
    std::int64_t min, max;
    std::string_view names{}; ///< of the values from `min`, four characters apart
};
constexpr std::array<Field, 5> kFields{{
    {&Cron::minutes, "minute", 0, 59},
    {&Cron::hours, "hour", 0, 23},
    {&Cron::days, "day of month", 1, 31},
    {&Cron::months, "month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"},
    {&Cron::weekdays, "day of week", 0, 7, "sun mon tue wed thu fri sat"},
}};

constexpr std::pair<std::string_view, std::string_view> kNicknames[] = {
    {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"},
    {"@weekly", "0 0 * * 0"}, {"@daily", "0 0 * * *"},    {"@midnight", "0 0 * * *"},
    {"@hourly", "0 * * * *"}};

std::optional<std::int64_t> parse_value(const Field& field, std::string_view text) {
    for (std::size_t at = 0; at < field.names.size(); at += 4) {
        if (field.names.substr(at, 3) == text) {
            return field.min + static_cast<std::int64_t>(at / 4);
        }
    }
    const auto number = parse_int(text);
    return number && *number >= field.min && *number <= field.max ? number : std::nullopt;
}

/// Reads `*`, `a` or `a-b`, each with an optional `/step`. @return 0 if it is not valid
std::uint64_t parse_item(const Field& field, std::string_view item) {
    if (field.bits == &Cron::days && item == "l") {
        return 1;
    }
    const std::size_t slash = item.find('/');
    const bool has_step = slash != std::string_view::npos;
    const std::int64_t step = has_step ? parse_int(item.substr(slash + 1)).value_or(0) : 1;
    const std::string_view range = item.substr(0, slash);
    const std::size_t dash = range.find('-');
    const auto first = range == "*" ? field.min : parse_value(field, range.substr(0, dash));
    auto last = range == "*" || has_step ? field.max : first;
    if (dash != std::string_view::npos) {
        last = parse_value(field, range.substr(dash + 1));
    }
    if (field.bits == &Cron::weekdays && last == 0 && first > 0) { // as in fri-sun
        last = 7;
    }
    if (!first || !last || step < 1 || step > std::max(field.max, field.max - field.min + 1)) {
        return 0;
    }
    std::uint64_t bits = 0;
    for (std::int64_t value = *first; value <= *last; value += step) {
        bits |= std::uint64_t{1} << value;
    }
    return bits;
}

bool matches_some_date(const Cron& cron) {
    constexpr std::array kDaysOfMonth{0, 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    for (std::size_t month = 1; month < kDaysOfMonth.size(); ++month) {
        if ((cron.months >> month & 1U) != 0 &&
            std::countr_zero(cron.days) <= kDaysOfMonth.at(month)) {
            return true;
        }
    }
    return cron.either_day;
}

} // namespace

Result<Cron> parse_cron(std::string_view expression) {
    if (expression.size() > kMaxExpressionBytes) {
        return fail(Errc::invalid_argument,
                    formatted("cron must not exceed {} bytes", kMaxExpressionBytes));
    }
    Cron cron{std::string(expression)};
    std::string text = Poco::toLower(Poco::trim(cron.expression));
    for (const auto& [nickname, fields] : kNicknames) {
        if (text == nickname) {
            text = fields;
        }
    }
    Poco::StringTokenizer words(text, " \t", Poco::StringTokenizer::TOK_IGNORE_EMPTY);
    if (words.count() != kFields.size()) {
        return fail(
            Errc::invalid_argument,
            "cron must have five fields: minute, hour, day of month, month and day of week");
    }
    for (const std::size_t day : {2U, 4U}) {
        words[day] = words[day] == "?" ? "*" : words[day];
    }
    for (std::size_t i = 0; i < kFields.size(); ++i) {
        const Field& field = kFields.at(i);
        for (const std::string& item : Poco::StringTokenizer(words[i], ",")) {
            const std::uint64_t bits = parse_item(field, item);
            if (bits == 0) {
                return fail(Errc::invalid_argument,
                            formatted("cron: '{}' is not a valid {}; use *, values from {} to {}, "
                                      "ascending ranges and steps",
                                      item, field.label, field.min, field.max));
            }
            cron.*field.bits |= bits;
        }
    }
    cron.weekdays = (cron.weekdays | cron.weekdays >> 7U) & 0x7FU; // 7 is Sunday too
    cron.either_day = !words[2].starts_with('*') && !words[4].starts_with('*');
    if (!matches_some_date(cron)) {
        return fail(Errc::invalid_argument, "cron matches no date");
    }
    return cron;
}

bool is_time_zone_name(std::string_view name) {
    static const Poco::RegularExpression kForm(
        "UTC|Etc/GMT(-1[34]|[+-](1[0-2]|[0-9]))|[A-Za-z]+(/[A-Za-z_-]+){1,2}");
    return name.size() <= kMaxZoneBytes && kForm.match(std::string(name));
}

} // namespace queen::broker
