#include "model/subscription.hpp"

#include "base/text/text.hpp"

#include <algorithm>
#include <array>
#include <cctype>

namespace queen {
namespace {

constexpr std::array<std::string_view, 4> kFreshSpellings{"new", "new-only", "new_only", "newonly"};

std::string_view trimmed(std::string_view text) {
    constexpr std::string_view kSpace = " \t\r\n";
    text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
    return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

std::string lower_case(std::string_view text) {
    std::string lower(text);
    std::ranges::transform(lower, lower.begin(),
                           [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    return lower;
}

} // namespace

std::string_view Subscription::sql_mode() const noexcept {
    return mode == Mode::fresh ? "new" : "all";
}

std::string Subscription::sql_from() const {
    return from ? format_micros(*from) : std::string();
}

Result<Subscription> parse_subscription(std::string_view mode, std::string_view from,
                                        Subscription::Mode fallback) {
    Subscription subscription{.mode = fallback};
    const auto word = lower_case(trimmed(mode));
    if (word == "all" || word == "from_beginning") {
        subscription.mode = Subscription::Mode::all;
    } else if (std::ranges::contains(kFreshSpellings, word)) {
        subscription.mode = Subscription::Mode::fresh;
    } else if (!word.empty()) {
        return fail(Errc::invalid_argument, "subscriptionMode must be \"all\" or \"new\"");
    }
    if (from.empty()) {
        return subscription;
    }
    if (lower_case(trimmed(from)) == "now") {
        subscription.mode = Subscription::Mode::fresh;
        return subscription;
    }
    subscription.from = parse_time(from);
    if (!subscription.from) {
        return fail(Errc::invalid_argument,
                    "subscriptionFrom must be \"now\" or an ISO-8601 time such as "
                    "2026-01-31T09:30:00Z");
    }
    subscription.mode = Subscription::Mode::from;
    return subscription;
}

} // namespace queen
