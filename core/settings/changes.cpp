#include "settings/changes.hpp"

#include <algorithm>

namespace queen::settings {

std::vector<Change> compare(const std::vector<Effective>& before,
                            const std::vector<Effective>& after) {
    std::vector<Change> changes;
    for (const Effective& option : after) {
        const auto old = std::ranges::find(before, option.name, &Effective::name);
        if (old == before.end()) {
            changes.push_back({option.name, std::nullopt, option.value});
        } else if (old->fingerprint != option.fingerprint) {
            changes.push_back({option.name, old->value, option.value});
        }
    }
    for (const Effective& old : before) {
        if (!std::ranges::contains(after, old.name, &Effective::name)) {
            changes.push_back({old.name, old.value, std::nullopt});
        }
    }
    return changes;
}

} // namespace queen::settings
