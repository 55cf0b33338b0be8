// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/job_ledger.hpp>
#include <queen/plugin/fair_scheduler/throttle.hpp>

#include <algorithm>
#include <array>
#include <bit>
#include <deque>
#include <limits>
#include <map>
#include <set>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

namespace queen::plugin::fair_scheduler {

/// Orders pointers by the key() of their targets.
struct ByKey {
    bool operator()(const auto* a, const auto* b) const { return a->key() < b->key(); }
};

/// Start-time fair queuing: the share with the least weighted service goes first, and within it the
/// item with the lowest key(). A share earns no credit while it is idle. In a keyed queue, one
/// that has a backlog makes up for a few turns that it has missed.
///
/// That order alone would serve a heavy share in bursts, with a whole round of the light ones in
/// between. In a keyed queue, shares are therefore classed by weight, in powers of two. The virtual
/// time is the service that each would have if jobs could be divided, and the heaviest class whose
/// first share is not ahead of that time goes next, as in worst-case fair queuing (WF2Q).
///
/// A share whose first item has a higher `level` goes before all others. Service is counted for
/// each level, so that what a share gets at one level costs it nothing at another.
///
/// Invariant: an account with queued items is in `active_`, or in `suspended_` if it has a
/// `resumes_at`.
template <class Item>
class FairQueue {
public:
    static constexpr int kTopLevel = 5;
    using ByLevel = std::array<double, kTopLevel + 1>;

    /// The jobs of all items of a share.
    struct Jobs {
        std::uint64_t running = 0, reserved = 0;
        std::map<std::uint64_t, Item*> holders{}; ///< the items with running jobs, by sequence
    };
    /// The state of one share.
    struct Account {
        std::string_view name{};
        double weight = 1;
        std::size_t weight_class = 0;
        ByLevel service{};   ///< messages or seconds, divided by weight
        double reserved = 0; ///< the part of `service` that claims in progress may yet refund
        int level = 0;       ///< of its first item
        std::size_t members = 0;
        bool has_backlog = false; ///< in a keyed queue, by its last claim
        bool retired = false;     ///< listed in `retired_`
        std::set<Item*, ByKey> queued{};
        Throttle throttle{};
        std::optional<SteadyTime> resumes_at{}; ///< max() while it is at its limit of partitions
        UsualDuration duration{};
        Jobs jobs{};
        std::uint64_t arrival = 0;              ///< orders the shares that have equal service
        std::optional<std::uint64_t> left_at{}; ///< `turns_` when it was last in `active_`
        std::optional<typename std::set<Account*, ByKey>::iterator> place{}; ///< in `active_`

        auto key() const { return std::tuple(-level, service[level], arrival, name); }
    };

    /// The account stays valid until the matching leave().
    /// @param limits returns the ShareLimits of a new account
    Account& join(const Share& share, const auto& limits, SteadyTime now) {
        const auto [at, added] = accounts_.try_emplace(share.name);
        Account& account = at->second;
        if (added) {
            account.name = at->first;
            account.throttle = Throttle(limits(), now);
        }
        ++account.members;
        return account;
    }
    /// Keeps an unused account for a while. Otherwise a share could clear its debt by running
    /// empty.
    void leave(Account& account, SteadyTime now) {
        if (--account.members == 0 && !std::exchange(account.retired, true)) {
            retired_.push_back(&account);
        }
        for (int i = 0; i < 2 && retired_.size() > kMaxRetired; ++i) {
            Account& oldest = *retired_.front();
            retired_.pop_front();
            if (oldest.members > 0) {
                oldest.retired = false;
            } else if (oldest.throttle.rested(now)) {
                accounts_.erase(std::string(oldest.name));
            } else {
                retired_.push_back(&oldest);
            }
        }
    }

    /// The item's key must not change until erase().
    void insert(Account& account, Item& item) {
        account.queued.insert(&item);
        if (account.queued.size() == 1 || item.level > account.level) {
            relist(account, account.resumes_at);
        }
    }
    void erase(Account& account, Item& item) {
        account.queued.erase(&item);
        if (account.queued.empty() || (*account.queued.begin())->level != account.level) {
            relist(account, account.resumes_at);
        }
    }

    void set_weight(Account& account, std::uint32_t weight) {
        const std::size_t weight_class = keyed_ ? std::bit_width(weight) - 1 : 0;
        if (account.weight == weight && account.weight_class == weight_class) {
            return;
        }
        const bool was_active = deactivate(account);
        account.weight = weight;
        account.weight_class = weight_class;
        if (weight_class >= active_.size()) {
            active_.resize(weight_class + 1);
        }
        if (was_active) {
            activate(account);
        }
    }
    /// In a keyed queue, shares with equal service go in the order of their arrival, and not of
    /// their names.
    void set_keyed(bool keyed) {
        if (std::exchange(keyed_, keyed) != keyed) {
            for (auto& [name, account] : accounts_) {
                set_weight(account, static_cast<std::uint32_t>(account.weight));
            }
        }
    }

    /// Whether no share can be served.
    bool empty() const { return least() == nullptr; }
    /// The share with the least service at the highest level, or null.
    const Account* least() const {
        const Account* found = nullptr;
        for (const Accounts& accounts : active_) {
            if (!accounts.empty() && (found == nullptr || ByKey()(*accounts.begin(), found))) {
                found = *accounts.begin();
            }
        }
        return found;
    }
    bool has_classes() const { return active_.size() > 1; }
    /// The part of the service that is due to a share with queued items.
    double part_of(const Account& account) const {
        return account.weight / weight_with(account, account.level);
    }

    /// Whether a share with queued items has had less service than their average.
    /// @param margin a cost by which it may be ahead
    bool is_behind(const Account& account, double margin = 0) const {
        return (account.service[account.level] - margin / account.weight) *
                   active_weight_[account.level] <
               active_service_[account.level];
    }
    /// By how much a share is ahead of another, as a cost to the heavier one.
    double lead(const Account& account, const Account& other) const {
        const int level = account.level;
        const double due = account.weight_class > other.weight_class
                               ? std::max(other.service[level], virtual_time_[level])
                               : other.service[level];
        return (account.service[level] - due) * std::max(account.weight, other.weight);
    }

    /// The next item among those that `accepts` returns true for. Null if it has rejected all, or
    /// the first few dozen.
    Item* front(const auto& accepts) const {
        Item* best = nullptr;
        for (const Accounts& accounts : active_) {
            Item* item = first_of(accounts, accepts);
            if (item != nullptr && (best == nullptr || goes_before_lighter(*item, *best))) {
                best = item;
            }
        }
        return best;
    }
    /// Advances the virtual time at the start of a pop. A share that becomes active later starts
    /// with at least as much service as the share that is now in front. Requires !empty().
    void advance() {
        const Account& first = *least();
        virtual_time_[first.level] =
            std::max(virtual_time_[first.level], first.service[first.level]);
        ++turns_;
    }
    /// The same for each job of a keyed queue. There serve() moves the time, so that a stream of
    /// new keys cannot keep the others waiting, and this keeps it within one turn of least().
    /// @param unit the cost of a turn
    void advance_by_job(double unit) {
        const Account& first = *least();
        const double service = first.service[first.level];
        double& time = virtual_time_[first.level];
        time = std::clamp(time, service, service + unit / first.weight);
        unit_ = unit;
        ++turns_;
    }

    /// @param cost in messages or seconds; negative for a refund
    void serve(Account& account, int level, double cost) {
        account.service[level] += cost / account.weight;
        if (keyed_) {
            virtual_time_[level] += cost / weight_with(account, level);
        }
        if (account.place) {
            active_service_[level] += level == account.level ? cost : 0;
            Accounts& accounts = active_[account.weight_class];
            account.place = accounts.insert(accounts.extract(*account.place)).position;
        }
    }

    /// Counts against the limits of a share.
    /// @param messages a negative count refunds an estimate
    /// @param partitions the change in the number of partitions in flight
    /// @return whether the share has just reached a limit
    bool charge(Account& account, double messages, int partitions, SteadyTime now) {
        Throttle& throttle = account.throttle;
        if (!throttle.limited()) {
            return false;
        }
        throttle.charge(messages, now);
        throttle.add_in_flight(partitions);
        const SteadyTime until = throttle.full() ? SteadyTime::max() : throttle.refilled_at();
        const bool reached = until > now && !account.resumes_at;
        suspend(account, until > now ? std::optional(until) : std::nullopt);
        return reached;
    }

    /// Gives each share with a rate limit the part of it that `part_of` returns for its name and
    /// its demand. @return whether the next share resumes at another time than before
    bool divide_rates(const auto& part_of, SteadyTime now) {
        const SteadyTime before = next_resume();
        for (auto& [name, account] : accounts_) {
            if (Throttle& throttle = account.throttle; throttle.limits_rate()) {
                throttle.set_part(part_of(name, throttle.take_demand(now)), now);
                charge(account, 0, 0, now);
            }
        }
        return next_resume() != before;
    }

    SteadyTime next_resume() const {
        return suspended_.empty() ? SteadyTime::max() : *(*suspended_.begin())->resumes_at;
    }
    void resume_due(SteadyTime now, int at_most) {
        for (; at_most > 0 && next_resume() <= now; --at_most) {
            suspend(**suspended_.begin(), std::nullopt);
        }
    }

private:
    static constexpr std::size_t kMaxRetired = 256; ///< a guess
    static constexpr double kMaxOwedJobs = 8;       ///< a guess
    static constexpr int kMaxRejected = 64;         ///< in each class; a guess

    using Accounts = std::set<Account*, ByKey>;
    struct ByResumeTime {
        bool operator()(const Account* a, const Account* b) const {
            return std::tie(a->resumes_at, a->name) < std::tie(b->resumes_at, b->name);
        }
    };

    static Item* first_of(const Accounts& accounts, const auto& accepts) {
        int rejected = 0;
        for (const Account* account : accounts) {
            for (Item* item : account->queued) {
                if (accepts(*item)) {
                    return item;
                }
                if (++rejected == kMaxRejected) {
                    return nullptr;
                }
            }
        }
        return nullptr;
    }
    bool goes_before_lighter(const Item& item, const Item& lighter) const {
        const int level = item.level;
        if (level != lighter.level) {
            return level > lighter.level;
        }
        return item.account->service[level] <=
               std::max(virtual_time_[level], lighter.account->service[level]);
    }
    /// The weight of a level's active shares, with this one among them.
    double weight_with(const Account& account, int level) const {
        return active_weight_[level] +
               (account.place && account.level == level ? 0 : account.weight);
    }

    void activate(Account& account) {
        Accounts& accounts = active_[account.weight_class];
        account.place = accounts.insert(accounts.begin(), &account);
        active_weight_[account.level] += account.weight;
        active_service_[account.level] += account.weight * account.service[account.level];
    }
    /// @return whether it was active
    bool deactivate(Account& account) {
        const auto place = std::exchange(account.place, std::nullopt);
        if (place) {
            active_[account.weight_class].erase(*place);
            active_weight_[account.level] -= account.weight;
            double& sum = active_service_[account.level]; // zero drops the rounding errors
            sum = active_weight_[account.level] > 0
                      ? sum - account.weight * account.service[account.level]
                      : 0;
        }
        return place.has_value();
    }

    /// Moves an account to the place for its first item and `resumes_at`.
    void relist(Account& account, std::optional<SteadyTime> resumes_at) {
        if (account.resumes_at) {
            suspended_.erase(&account);
        } else if (deactivate(account)) {
            account.left_at = turns_;
        }
        account.resumes_at = resumes_at;
        if (account.queued.empty()) {
            return;
        }
        const int level = (*account.queued.begin())->level;
        const bool same_level = std::exchange(account.level, level) == level;
        if (resumes_at) {
            suspended_.insert(&account);
            return;
        }
        if (!same_level || account.left_at != turns_) {
            // With a backlog, it was not idle: a lease or a claim kept it away.
            const double owed =
                same_level && account.has_backlog ? kMaxOwedJobs * unit_ / account.weight : 0;
            account.service[level] = std::max(account.service[level], start_for(account) - owed);
            account.arrival = keyed_ ? ++arrivals_ : 0;
        }
        activate(account);
    }
    /// Only a new or heavier share may start behind least(), and by no more than a job.
    double start_for(const Account& account) const {
        const double time = virtual_time_[account.level];
        const Account* first = least();
        if (first == nullptr || first->level != account.level) {
            return time;
        }
        const double received = first->service[account.level] - first->reserved;
        const bool in_front = account.left_at && account.weight_class <= first->weight_class;
        return std::min(time, in_front ? received : received + unit_ / first->weight);
    }
    /// @param until nullopt resumes the account
    void suspend(Account& account, std::optional<SteadyTime> until) {
        if (account.resumes_at != until) {
            relist(account, until);
        }
    }

    std::unordered_map<std::string, Account> accounts_;
    std::vector<Accounts> active_{1}; ///< by class, the lightest first
    ByLevel active_weight_{};
    ByLevel active_service_{}; ///< not divided by weight
    std::set<Account*, ByResumeTime> suspended_;
    std::deque<Account*> retired_;
    ByLevel virtual_time_{};
    double unit_ = std::numeric_limits<double>::infinity(); ///< of the last advance_by_job()
    std::uint64_t turns_ = 0, arrivals_ = 0;
    bool keyed_ = false;
};

} // namespace queen::plugin::fair_scheduler
