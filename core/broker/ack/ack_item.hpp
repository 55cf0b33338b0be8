// One acknowledgement, as ack requests, transactions and stream cycles give it.
#pragma once
#include "metrics/queue_table.hpp"
#include "model/encryption.hpp"
#include "model/hash.hpp"

#include <queen/plugin/types.hpp>

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace queen::broker {

enum class AckStatus {
    completed,
    failed,
    retry,
    dlq,
    postponed, ///< releases the message, and counts as neither a delivery nor a failure
    extend     ///< moves the deadline of an individually leased message; not for transactions
};

/// The status as the API and the SQL functions spell it.
std::string_view name_of(AckStatus status);
/// The counter of an accepted ack. There is none for `postponed` and `extend`.
metrics::AckResult counter_of(AckStatus status);

/// The longest delay of a nack, which is that of a push by default, and of a lease or a hold.
inline constexpr std::chrono::milliseconds kMaxAckDelay = std::chrono::days(90),
                                           kMaxHold = std::chrono::weeks(1);

struct AckItem {
    std::string transaction_id;
    std::string partition_id; ///< as sent; the item is rejected unless it is a UUID
    std::string lease_id;     ///< empty for an ack without a lease
    AckStatus status = AckStatus::completed;
    std::string unknown_word;       ///< a status that was not recognized, and counts as failed
    std::string error;              ///< the consumer's reason, kept with a dead letter
    std::optional<Offset> offset{}; ///< names the message; transaction_id may then be empty
    /// From now: the new deadline with `extend`, and otherwise the redelivery after a nack.
    std::optional<std::chrono::milliseconds> delay{};
    std::string result{}; ///< of a tracked job, as JSON; empty for none
    bool result_encrypted = false;
    bool redriven = false; ///< it is completed because it has moved to the redrive queue
    std::optional<std::int32_t> retry_limit{}; ///< replaces the queue's for a `failed`
    std::string task{}, error_type{};          ///< empty for none
    /// How long the handler ran, and how long the message waited for its first attempt.
    std::optional<std::chrono::milliseconds> duration{}, wait{};
    /// What a `postponed` holds for its delay, apart from its own message.
    enum class Hold { nothing, partition, queue } hold = Hold::nothing;
    bool started = true;        ///< false: the job never ran, so its rates get their charge back
    bool interrupted = false;   ///< a `postponed` of a job that had started; later pops report that
    bool undecryptable = false; ///< a `postponed` that a broker with the message's key may end

    /// The queue is not known yet, so a broker with a key encrypts every result.
    /// @param cipher null: the broker has no key
    void encrypt_result(const Cipher* cipher);
    /// The hash of transaction_id; zeros if only the offset names the message.
    TxnHash hash() const;
    /// The delay as queen._ack_delay() reads it.
    std::optional<std::int32_t> sql_delay() const;
    /// The note that accompanies an accepted ack with an unknown status; otherwise empty.
    std::string warning() const;
};

/// The reasons for rejecting an ack. Clients match these texts.
namespace ack_errors {

inline constexpr const char* kNotAPartition = "partitionId is not a partition id";
inline constexpr const char* kLostLease = "invalid or expired lease";

/// The reason for an outcome of the SQL function _ack; null if the outcome is not a rejection.
const char* of_outcome(std::string_view outcome);

} // namespace ack_errors
} // namespace queen::broker
