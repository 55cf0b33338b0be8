// The waits that customers should get. Predictions and live experiments read them alike.
#pragma once
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::settings {

struct WaitTarget {
    std::string text;
    std::string pattern = "*"; ///< see matches_key()
    double quantile = 0, milliseconds = 0;

    friend bool operator==(const WaitTarget&, const WaitTarget&) = default;
};

/// Completes a message that starts with "X must be".
inline constexpr std::string_view kWaitTargetSyntax =
    "a percentile and a time, such as p95=30s or p50=1500ms, or for some keys 'gold/*:p95=5s'";

/// Reads targets such as "p95=30s" and "gold/*:p95=5s", separated by commas.
/// @return nothing if one is malformed
std::optional<std::vector<WaitTarget>> parse_wait_targets(std::string_view list);

/// Of the targets for one percentile, a key gets that with its name, or else its longest prefix.
bool applies(const WaitTarget& target, std::string_view key, std::span<const WaitTarget> all);

} // namespace queen::settings
