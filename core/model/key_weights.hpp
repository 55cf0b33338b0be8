#pragma once
#include <queen/plugin/abi/weights.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace queen {

/// The weights of a queue's keys, as the table that sources get. It follows the rules of
/// queen._key_weight, so it lacks the declared rules that an operator's rule overrides.
class KeyWeights {
public:
    struct Rule {
        bool declared, prefix;
        std::string key;
        std::int32_t weight;
    };
    explicit KeyWeights(std::vector<Rule> rules = {});
    KeyWeights(KeyWeights&&) = default;
    KeyWeights& operator=(KeyWeights&&) = default;

    std::span<const queen_weight> table() const noexcept { return table_; }
    /// A hash of the rules; 0 for none.
    std::uint64_t version() const noexcept { return version_; }

private:
    std::vector<Rule> rules_;
    std::vector<queen_weight> table_; ///< points into `rules_`
    std::uint64_t version_ = 0;
};

} // namespace queen
