#include "model/key_weights.hpp"

#include <gtest/gtest.h>

#include <map>
#include <random>

namespace queen {
namespace {

/// The weights by whether they are declared, whether they are for a prefix, and their key.
using WeightRules = std::map<std::tuple<bool, bool, std::string>, std::int32_t>;

/// An operator's rule goes first, then that of the key itself, and then the longest prefix.
std::int32_t expected_weight(const WeightRules& rules, const std::string& key) {
    for (const bool declared : {false, true}) {
        auto found = rules.find({declared, false, key});
        for (std::size_t cut = 0; found == rules.end() && cut <= key.size(); ++cut) {
            found = rules.find({declared, true, key.substr(0, key.size() - cut)});
        }
        if (found != rules.end()) {
            return found->second;
        }
    }
    return 1;
}

TEST(KeyWeights, TheTableGivesEachKeyTheWeightOfItsBestRule) {
    for (std::uint32_t seed = 0; seed < 300; ++seed) {
        std::mt19937 random(seed);
        const auto any_key = [&random] {
            std::string key(random() % 5, ' ');
            std::ranges::generate(key, [&random] { return random() % 2 == 0 ? 'a' : '\xc3'; });
            return key;
        };
        WeightRules rules;
        for (std::int32_t weight = 2; std::cmp_less(weight, 2 + (seed % 12)); ++weight) {
            rules[{random() % 2 == 0, random() % 2 == 0, any_key()}] = weight;
        }
        std::vector<KeyWeights::Rule> listed;
        for (const auto& [rule, weight] : rules) {
            listed.push_back({std::get<0>(rule), std::get<1>(rule), std::get<2>(rule), weight});
        }
        const KeyWeights weights(listed);
        for (int attempt = 0; attempt < 30; ++attempt) {
            const std::string key = any_key();
            ASSERT_EQ(queen_weight_of(weights.table().data(), weights.table().size(),
                                      {key.data(), key.size()}),
                      static_cast<std::uint32_t>(expected_weight(rules, key)))
                << "seed " << seed;
        }
    }
}

} // namespace
} // namespace queen
