#pragma once
#include "settings/settings.hpp"

namespace queen::settings {

/// A difference between two configurations. Secrets are masked.
struct Change {
    std::string option;
    std::optional<std::string> from, to; ///< empty if the option is absent on that side
};

/// The changed and added options in the order of `after`, followed by the removed ones.
std::vector<Change> compare(const std::vector<Effective>& before,
                            const std::vector<Effective>& after);

} // namespace queen::settings
