// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/withholding.hpp>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

namespace queen::plugin::fair_scheduler {

/// The workers that ready items prefer, until a deadline. A target is a result of
/// Withholding::reserved_for(), and the empty one stands for any worker.
///
/// Invariant: every target has an item.
template <class Item>
class Placements {
    using ByDeadline = std::multimap<SteadyTime, Item*>;
    struct Waiting {
        ByDeadline items;
        bool woken = false;
    };
    using ByTarget = std::map<std::string, Waiting, std::less<>>;

public:
    /// The targets that one pop belongs to.
    using Targets = std::vector<std::string>;
    struct Place {
        typename ByTarget::iterator target;
        typename ByDeadline::iterator in_target, in_all;

        bool allows(const Targets& pop) const {
            return std::ranges::find(pop, target->first) != pop.end();
        }
    };

    static Targets targets_of(const Take& take) {
        Targets targets{std::string(take.consumer)};
        take.labels.visit(
            [&](auto name, auto value) { targets.push_back(workers_with_label(name, value)); });
        targets.emplace_back();
        return targets;
    }

    /// @param review_at when expired() returns the item
    Place insert(const std::string& target, Item& item, SteadyTime deadline, SteadyTime review_at) {
        const auto at = by_target_.try_emplace(target).first;
        at->second.woken = false;
        return {at, at->second.items.emplace(deadline, &item), all_.emplace(review_at, &item)};
    }
    void erase(const Place& place) {
        all_.erase(place.in_all);
        ByDeadline& items = place.target->second.items;
        items.erase(place.in_target);
        if (items.empty()) {
            by_target_.erase(place.target);
        }
    }

    /// Ends the wait of every item for this target. @return whether there is any
    bool expire(std::string_view target, SteadyTime now) {
        const auto at = by_target_.find(target);
        if (at == by_target_.end()) {
            return false;
        }
        for (const auto& [deadline, item] : at->second.items) {
            all_.erase(std::exchange(item->placement->in_all, all_.emplace(now, item)));
        }
        return true;
    }

    SteadyTime next_deadline() const {
        return all_.empty() ? SteadyTime::max() : all_.begin()->first;
    }
    /// An item that has to be placed again, or null.
    Item* expired(SteadyTime now) const {
        return next_deadline() <= now ? all_.begin()->second : nullptr;
    }

    /// The item that has waited longest among those that a pop may take, or null.
    Item* oldest_for(const Targets& pop) const {
        std::pair<SteadyTime, Item*> oldest{SteadyTime::max(), nullptr};
        for (const std::string& target : pop) {
            const auto at = by_target_.find(target);
            if (at != by_target_.end() && at->second.items.begin()->first <= oldest.first) {
                oldest = *at->second.items.begin();
            }
        }
        return oldest.second;
    }

    /// Notes the targets with new items that this pop cannot take, because it may have been woken
    /// in their place.
    void wake_others(const Targets& pop) {
        constexpr int kMaxVisited = 256; // a guess; the others poll by their deadlines
        int left = kMaxVisited;
        for (auto at = by_target_.begin(); at != by_target_.end() && left-- > 0; ++at) {
            if (!at->second.woken && std::ranges::find(pop, at->first) == pop.end()) {
                at->second.woken = true;
                wakes_.push_back(at->first);
            }
        }
    }
    /// The targets to wake, once the caller has released its locks.
    Targets take_wakes() { return std::exchange(wakes_, {}); }

private:
    ByTarget by_target_;
    ByDeadline all_;
    Targets wakes_;
};

} // namespace queen::plugin::fair_scheduler
