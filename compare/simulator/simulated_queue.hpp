#pragma once
#include "queue_rules.hpp"

#include <queen/plugin/candidates.hpp>

#include <array>
#include <deque>
#include <set>
#include <unordered_map>

namespace queen::conformance {

/// The candidates of one take(). The plugin host has checked them.
class Offers final : public plugin::Names {
public:
    struct Offer {
        std::string partition;
        std::uint64_t token = 0;
        std::uint32_t count = 0;
    };
    bool add(std::string_view partition, std::uint64_t token) override;
    bool add_counted(std::string_view partition, std::uint64_t token, std::uint32_t count) override;

    std::vector<Offer> list;
    bool counted = false;
    bool by_priority = true;
};

/// A model of what PostgreSQL does for one group of one queue: its messages, leases and limits, and
/// the claim of sql/functions/claim. A lease lasts until finish().
class SimulatedQueue {
public:
    static constexpr std::chrono::seconds kLease{20}; ///< as the verdicts state it

    struct Job {
        std::uint32_t id = 0; ///< rises with each push
        std::uint32_t key = 0;
        std::uint8_t priority = 0;
        SteadyTime stored{}, visible{}, claimed{};
    };
    struct Claim {
        std::vector<plugin::Verdict> verdicts; ///< for each offer, to whose name it refers
        std::vector<Job> jobs;
        std::vector<plugin::Running> running;
        std::vector<plugin::WaitingPriority> priorities;
        /// Unordered keys that their source forgets, and when they can deliver again.
        std::vector<std::pair<SteadyTime, std::uint32_t>> hidden;

        /// Removes what a scan does not report.
        void reduce_to_scan();
    };

    SimulatedQueue(const Clock& clock, QueueRules rules, bool unordered)
        : clock_(clock), rules_(std::move(rules)), unordered_(unordered), limiter_(rules_.limit) {}

    /// Creates the partition if it is new. Partitions are numbered from 0.
    std::uint32_t key_of(std::string_view partition);
    plugin::Mark mark_of(std::uint32_t key) const { return {keys_[key].name, keys_[key].id}; }
    void push(std::uint32_t key, std::uint8_t priority = 0);
    /// Makes the last message of every partition pending again, as a seek does.
    void rewind();

    /// Takes up to `messages` from up to `partitions` of the offers.
    /// @param window_held the source has applied windowBuffer
    Claim claim(const Offers& offers, std::int64_t messages, std::int64_t partitions,
                bool window_held = false);
    /// Ends a job's lease. @param retry_at when it is delivered again
    /// @return whether its key may now deliver sooner than its last verdict said
    bool finish(Job job, std::optional<SteadyTime> retry_at = {});

    /// The candidates that the database would choose itself.
    Offers scan(std::size_t limit);
    /// The partitions with unfinished messages. A non-zero window selects recently written ones.
    std::vector<plugin::ReseedRow> pending(Nanoseconds window = {});
    /// The keys that could deliver, and have not since `since`. The longest wait comes last.
    std::vector<std::uint32_t> unserved(SteadyTime since);
    /// The highest among the jobs that are ready.
    int priority_of(std::uint32_t key) const { return keys_[key].priority(); }
    SteadyTime served_at(std::uint32_t key) const { return keys_[key].served_at; }

    const QueueRules& rules() const { return rules_; }
    bool unordered() const { return unordered_; }
    const Limiter& limiter() const { return limiter_; }
    std::int64_t waiting() const { return waiting_; }

private:
    /// A key's place in a scan: its negated priority, its turn and its number.
    using Place = std::tuple<int, double, std::uint32_t>;
    struct Key {
        std::string name;
        Uuid id;
        std::uint32_t number, weight;
        Limiter limiter;
        std::vector<Job> ready{}, hidden{};        ///< heaps, with the next job first
        std::array<std::int32_t, 6> by_priority{}; ///< of `ready`
        SteadyTime written_at{};
        SteadyTime served_at{};     ///< or when it began to wait
        SteadyTime blocked_until{}; ///< with ordering, by a retry
        double turn = 0;
        std::optional<Place> place{};

        std::size_t waiting() const { return ready.size() + hidden.size(); }
        int priority() const { return ready.empty() ? 0 : ready.front().priority; }
    };
    struct Reached {
        Key* key = nullptr; ///< null for an unknown name
        std::int64_t available = 0, urgent = 0, count = 0, quota = 0;
        int priority = 0;
    };

    void add(Key& key, const Job& job);
    void reveal(Key& key);
    std::int64_t available(Key& key, bool window_held = false);
    static void deal(std::vector<Reached>& keys, std::int64_t wanted);
    void grant(Key& key, std::int64_t count, std::vector<Job>& jobs);
    void report(Key& key, plugin::Verdict& verdict, Claim& claim);
    plugin::Backlog backlog_of(const Key& key) const;
    void draw_turn(Key& key);
    void update_place(Key& key);

    const Clock& clock_;
    const QueueRules rules_;
    const bool unordered_;
    Limiter limiter_;
    std::deque<Key> keys_;
    std::unordered_map<std::string_view, Key*> by_name_;
    std::uint32_t pushed_ = 0;
    std::int64_t waiting_ = 0;

    bool scanned_ = false; ///< `places_` is kept only from the first scan on
    std::set<Place> places_;
    double turn_ = 0;
    std::uint64_t draws_ = 0;
};

} // namespace queen::conformance
