// shared/hint_list.hpp - converts parsed items to the hints that the host accepts.
#pragma once
#include "shared/hint_json.hpp"

#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::hint_json {

/// The hints' string views point into this list and into the Reading that their items came from.
class HintList {
public:
    HintList() = default;
    HintList(const HintList&) = delete;
    HintList& operator=(const HintList&) = delete;

    /// @return false if the item has an invalid name and was skipped
    bool add(plugin::HintKind kind, const Item& item);
    /// @return false if `enabled` is missing or `subject` is not a valid name
    bool add_switch(std::string_view subject, std::optional<bool> enabled);
    const std::vector<plugin::Hint>& hints() const noexcept { return hints_; }
    void clear(); ///< keeps the allocated memory unless it is large

private:
    std::string_view tenant(std::string_view text);

    std::vector<plugin::Hint> hints_;
    std::deque<std::string> tenants_; ///< a deque, because hints_ points into its elements
    std::string_view last_tenant_;    ///< as received, before normalization
};

} // namespace queen::hint_json
