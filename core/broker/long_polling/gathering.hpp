// A pop with `gather` may be held briefly, so that the messages of a steady load share a claim.
// These classes know when that delays nothing else. Losing their state only costs claims.
#pragma once
#include "broker/cache_pruner.hpp"
#include "broker/long_polling/hold_trial.hpp"

#include <queen/plugin/candidates.hpp>

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace queen::broker {

/// A consumer group whose pops allow holds.
///
/// It has *caught up* if its last claim took all that was ready, and nothing has become ready since
/// that must not wait: a message with a priority, or one that has already waited for a lease.
/// Locks: `mutex_` is a leaf.
/// @thread any
class GatheringGroup {
public:
    /// The state at the start of a poll.
    struct View {
        SteadyTime at{};
        std::uint64_t version = 0;
        std::optional<SteadyTime> caught_up_at{};
        bool holds = false;
    };
    struct Claim {
        std::uint64_t messages = 0;
        bool took_all = false;
        Nanoseconds gather{};
        /// Null unless a lease keeps the rest of its partition waiting.
        std::shared_ptr<plugin::CandidateSource> ordered_source{};
    };

    View view(SteadyTime now) const;
    void note_hold();
    /// @return whether the group is busy, and the claim has caught up
    bool note_claim(const View& before, const Claim& claim);
    /// No pop is held until a later claim has caught up. Wake a pop afterwards.
    void hurry();
    /// The source that shows whether an ack has freed waiting messages; null if that does not
    /// matter now.
    std::shared_ptr<plugin::CandidateSource> ordered_source() const;
    SteadyTime claimed_at() const;

private:
    mutable std::mutex mutex_;
    HoldTrial trial_;
    std::uint64_t version_ = 0; ///< counts the calls of hurry()
    SteadyTime claimed_at_{};
    bool caught_up_ = false;
    std::weak_ptr<plugin::CandidateSource> ordered_source_;
};

/// Locks: `mutex_` is taken before that of a group.
/// @thread any
class GatheringGroups {
public:
    using Group = std::shared_ptr<GatheringGroup>;

    Group find_or_add(const std::string& queue_key, const std::string& group, SteadyTime now);
    /// Null if no pop of the group has allowed a hold lately.
    Group find(const std::string& queue_key, std::string_view group) const;
    /// Hurries every group of the queue.
    void hurry(const std::string& queue_key);

private:
    using Groups = std::map<std::string, Group, std::less<>>;

    std::atomic<bool> in_use_{false}; ///< spares the lock on a broker without such pops
    mutable std::mutex mutex_;
    std::unordered_map<std::string, Groups> queues_;
    CachePruner pruner_;
};

} // namespace queen::broker
