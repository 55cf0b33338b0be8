// Packs claimed timers into one segment for each destination, in the order of the claim.
#pragma once
#include "base/clock.hpp"
#include "model/encryption.hpp"
#include "model/uuid7.hpp"

#include <optional>
#include <span>
#include <string>
#include <vector>

namespace queen::broker {

struct TimerKey {
    Uuid tenant;
    std::string queue, key;
};

/// Proves that a broker holds a timer.
struct TimerClaim {
    TimerKey timer;
    Uuid token;
};

/// A row of log_timers_claim_v1, and what its queue requires.
struct ClaimedTimer {
    TimerKey timer;
    std::string partition;
    Uuid token;
    std::string transaction_id;
    Uuid message_id;
    std::string payload; ///< as stored
    bool payload_zstd = false, encrypted = false;
    std::optional<std::string> producer_sub;
    std::int32_t attempts = 0;
    std::chrono::microseconds late{0};
    bool must_encrypt = false; ///< the timer is older than its queue's encryption
};

struct PackedTimers {
    std::string tenant, queue, partition;
    std::vector<TimerClaim> claims{};
    std::vector<Nanoseconds> late{}; ///< how overdue each timer was when it was claimed
    std::int32_t attempts = 0;       ///< the maximum of its timers
    std::string hashes{};            ///< of the transaction ids, 16 bytes each
    std::string blob{};
    std::string error{}; ///< if set, this is one timer that cannot be packed, and there is no blob
};

struct PackedClaim {
    std::vector<PackedTimers> segments;
    std::vector<TimerClaim> surplus; ///< the timers that did not fit
};

/// Packs timers until their frames reach `max_bytes`; the last one may exceed it. Frees each
/// payload once it is packed.
/// @param cipher null: the broker has no key, so every payload stays as it is stored
PackedClaim pack_claim(std::span<ClaimedTimer> timers, std::size_t max_bytes, int zstd_level,
                       const Cipher* cipher);

} // namespace queen::broker
