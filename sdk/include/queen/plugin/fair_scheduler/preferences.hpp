// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/candidates.hpp>

#include <algorithm>
#include <map>
#include <string>
#include <unordered_map>
#include <vector>

namespace queen::plugin::fair_scheduler {

/// The target that each ready item prefers, also after its wait for that target has ended, and
/// which targets poll. See Placements for targets.
///
/// Invariant: every target in `wanted_` has an item.
template <class Item>
class Preferences {
    using ByService = std::multimap<double, Item*>;
    struct Wanted {
        ByService items;
        SteadyTime polled_at = SteadyTime::min();
        std::uint64_t pop = 0; ///< the number of its latest pop
    };
    using ByTarget = std::map<std::string, Wanted, std::less<>>;

public:
    struct Place {
        typename ByTarget::iterator target;
        typename ByService::iterator item;

        bool is_among(const std::vector<std::string>& targets) const {
            return std::ranges::find(targets, target->first) != targets.end();
        }
    };

    /// @param service of the item's share, which may change without notice
    Place insert(const std::string& target, Item& item, double service) {
        const auto [at, added] = wanted_.try_emplace(target);
        if (const auto seen = added ? seen_.find(target) : seen_.end(); seen != seen_.end()) {
            at->second.polled_at = seen->second.at;
            at->second.pop = seen->second.pop;
        }
        return {at, at->second.items.emplace(service, &item)};
    }
    void erase(const Place& place) {
        place.target->second.items.erase(place.item);
        if (place.target->second.items.empty()) {
            wanted_.erase(place.target);
        }
    }

    /// Starts a pop that belongs to these targets.
    void polled(const std::vector<std::string>& targets, SteadyTime now) {
        ++pop_;
        for (const std::string& target : targets) {
            record(target, {now, pop_});
        }
    }
    /// The worker counts as stopped until it polls again.
    void stopped(const std::string& worker) { record(worker, {SteadyTime::min(), 0}); }
    bool is_stopped(const std::string& target) const {
        const auto seen = seen_.find(target);
        return seen != seen_.end() && seen->second.pop == 0;
    }

    /// Whether the item prefers a target that has polled since a time, and is not the current
    /// pop's.
    bool is_foreign(const Place& place, SteadyTime since) const {
        return place.target->second.pop != pop_ && place.target->second.polled_at >= since;
    }

    /// The item of these targets that had the least service when it was inserted, or null.
    Item* least_served(const std::vector<std::string>& targets) const {
        const typename ByService::value_type* least = nullptr;
        for (const std::string& target : targets) {
            const auto at = wanted_.find(target);
            if (at != wanted_.end() &&
                (least == nullptr || at->second.items.begin()->first < least->first)) {
                least = &*at->second.items.begin();
            }
        }
        return least != nullptr ? least->second : nullptr;
    }

private:
    struct Seen {
        SteadyTime at;
        std::uint64_t pop;
    };

    void record(const std::string& target, Seen seen) {
        constexpr std::size_t kMaxSeen = 20'000; // a guess; a live worker returns with its next pop
        if (seen_.size() >= kMaxSeen) {
            seen_.clear();
        }
        seen_[target] = seen;
        if (const auto at = wanted_.find(target); at != wanted_.end()) {
            at->second.polled_at = seen.at;
            at->second.pop = seen.pop;
        }
    }

    ByTarget wanted_;
    std::unordered_map<std::string, Seen> seen_;
    std::uint64_t pop_ = 0;
};

} // namespace queen::plugin::fair_scheduler
