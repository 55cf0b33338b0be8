#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/pop/claim_result.hpp"

namespace queen {
class Cipher;
}

namespace queen::broker {

/// Messages that have reached their queue's maxDeliveries, and the lease that a pop has on them.
struct Exhausted {
    std::string_view tenant, group, lease_id;
    const ClaimedPartition& batch;
};

/// Moves exhausted messages to the queue's redriveQueue, or else to the dead letters. After an
/// error they stay, and a later pop finds them again.
/// @param cipher null without a key; encrypted messages then become dead letters
Task<Result<void>> remove_exhausted(store::Database& database, Acks& acks,
                                    Transactions& transactions, const Cipher* cipher,
                                    Exhausted messages);

} // namespace queen::broker
