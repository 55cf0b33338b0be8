#pragma once
#include "broker/claims/claims.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <mutex>
#include <unordered_set>

namespace queen::broker {

/// The cursors that stayed locked while a claim waited for them. Any other locked cursor keeps its
/// count, because the lock is usually that of its own ack, and a key with short jobs would lose
/// most of its turns. For a stuck one, OnStall decides until a claim finds it free. Locks: `mutex_`
/// is a leaf.
/// @thread any
class StuckCursors {
public:
    bool contains(const ListClaim& claim, std::string_view partition) const {
        const std::lock_guard lock(mutex_);
        return !stuck_.empty() && stuck_.contains(id_of(claim, partition));
    }

    /// Also sets CandidateState::stalled.
    /// @param waited the statement has waited for the first candidate
    void note(const ListClaim& claim, ClaimResult& result, bool waited) {
        constexpr std::size_t kMaxStuck = 10'000; // a forgotten one costs another wait
        const std::lock_guard lock(mutex_);
        if (stuck_.size() > kMaxStuck) {
            stuck_.clear();
        }
        const bool in_vain =
            waited && std::ranges::any_of(result.states, [&](const CandidateState& state) {
                return state.locked && state.partition == claim.partitions.front();
            });
        for (CandidateState& state : result.states) {
            if (state.locked && in_vain) { // one transaction may hold many
                stuck_.insert(id_of(claim, state.partition));
            } else if (!state.locked && !stuck_.empty()) {
                stuck_.erase(id_of(claim, state.partition));
            }
            state.stalled = state.locked && stuck_.contains(id_of(claim, state.partition));
        }
    }

private:
    static std::size_t id_of(const ListClaim& claim, std::string_view partition) {
        return std::hash<std::string>()(queue_key(claim.terms.tenant.text, claim.queue)
                                            .append(1, kKeySeparator)
                                            .append(claim.terms.consumer_group)
                                            .append(1, kKeySeparator)
                                            .append(partition));
    }

    mutable std::mutex mutex_;
    std::unordered_set<std::size_t> stuck_;
};

} // namespace queen::broker
