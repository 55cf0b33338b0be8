// Builds text from parts.
#pragma once
#include <format>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>

namespace queen {
namespace detail {

std::string vformatted(std::string_view pattern, std::format_args arguments);

} // namespace detail

/// std::format, compiled only once. Calling that directly adds seconds to the build of each unit.
template <class... Argument>
std::string formatted(std::format_string<const Argument&...> pattern,
                      const Argument&... arguments) {
    return detail::vformatted(pattern.get(), std::make_format_args(arguments...));
}

/// The strings or string views in `parts`, with `separator` between them.
std::string joined(const std::ranges::input_range auto& parts, std::string_view separator = ", ") {
    std::string text;
    std::string_view before;
    for (const std::string_view part : parts) {
        text.append(std::exchange(before, separator)).append(part);
    }
    return text;
}

} // namespace queen
