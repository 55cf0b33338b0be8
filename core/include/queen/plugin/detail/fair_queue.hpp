// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/ranking.hpp>

#include <algorithm>
#include <deque>
#include <set>
#include <tuple>
#include <unordered_map>
#include <utility>

namespace queen::plugin::detail {

/// Orders pointers by the key() of their targets.
struct ByKey {
    bool operator()(const auto* a, const auto* b) const { return a->key() < b->key(); }
};

/// Start-time fair queuing: the share with the least weighted service goes first, and within it the
/// item with the lowest key(). A share earns no credit while it has no items.
///
/// Invariant: `active_` holds exactly the accounts that have queued items.
template <class Item>
class FairQueue {
public:
    /// The state of one share.
    struct Account {
        std::string_view name{};
        double weight = 1;
        double service = 0; ///< messages divided by weight
        std::size_t members = 0;
        bool retired = false; ///< listed in `retired_`
        std::set<Item*, ByKey> queued{};

        auto key() const { return std::tie(service, name); }
    };

    /// The account stays valid until the matching leave().
    Account& join(const Share& share) {
        auto& [name, account] = *accounts_.try_emplace(share.name).first;
        account.name = name;
        account.weight = std::max(share.weight, 1U);
        ++account.members;
        return account;
    }
    /// An unused account is kept for a while, or a share could clear its debt by running empty.
    void leave(Account& account) {
        if (--account.members == 0 && !std::exchange(account.retired, true)) {
            retired_.push_back(&account);
        }
        if (retired_.size() > kMaxRetired) {
            Account& oldest = *retired_.front();
            retired_.pop_front();
            oldest.retired = false;
            if (oldest.members == 0) {
                accounts_.erase(std::string(oldest.name));
            }
        }
    }

    /// The item's key must not change until erase().
    void insert(Account& account, Item& item) {
        if (account.queued.empty()) {
            account.service = std::max(account.service, virtual_time_);
            active_.insert(&account);
        }
        account.queued.insert(&item);
    }
    void erase(Account& account, Item& item) {
        account.queued.erase(&item);
        if (account.queued.empty()) {
            active_.erase(&account);
        }
    }

    /// Requires a queued item, as does advance().
    Item& front() const { return **(*active_.begin())->queued.begin(); }
    /// Starts a turn. Shares that become active from now on are level with the front one.
    void advance() { virtual_time_ = std::max(virtual_time_, (*active_.begin())->service); }

    /// A negative count refunds an estimate.
    void charge(Account& account, double messages) {
        auto node = active_.extract(&account);
        account.service += messages / account.weight;
        active_.insert(std::move(node));
    }

private:
    static constexpr std::size_t kMaxRetired = 256; ///< a guess

    std::unordered_map<std::string, Account> accounts_;
    std::set<Account*, ByKey> active_;
    std::deque<Account*> retired_;
    double virtual_time_ = 0;
};

} // namespace queen::plugin::detail
