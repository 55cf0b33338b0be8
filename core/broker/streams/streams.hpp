#pragma once
#include "broker/push/transaction.hpp"
#include "ports/stream_store.hpp"

namespace queen::broker {

struct CycleResult {
    TransactionResult transaction;
    std::string source_queue;
    std::size_t acked = 0; ///< messages that the ack covered
    bool lease_released = false;
    bool skipped = false; ///< a flush gave way to another cycle; the transaction's error says why
};

/// The broker's side of stream processing. The operators run in the client.
/// Locks: none.
/// @thread worker; each `done` runs once, on a worker.
class Streams {
public:
    /// @param wait how long a call may wait for a database connection
    Streams(StreamStore& store, Transactions& transactions, const Clock& clock,
            std::chrono::milliseconds wait)
        : store_(store), transactions_(transactions), clock_(clock), wait_(wait) {}

    void register_query(StreamQuery query, Done<StreamRegistration> done) {
        store_.register_query(clock_.now() + wait_, std::move(query), std::move(done));
    }
    void read_state(StateFilter filter, Done<std::string> done) {
        store_.read_state(clock_.now() + wait_, std::move(filter), std::move(done));
    }
    void list_partitions(StatePartitions page, Done<std::string> done) {
        store_.list_partitions(clock_.now() + wait_, std::move(page), std::move(done));
    }
    void claim(StreamClaim claim, Done<std::string> done) {
        store_.claim(clock_.now() + wait_, std::move(claim), std::move(done));
    }
    /// Commits a cycle as a transaction, with the same deduplication, encryption and wake-ups.
    /// @param transaction the output messages and at most one ack, in the cycle's partition
    void commit(StreamCycle cycle, TransactionRequest transaction,
                std::function<void(const CycleResult&)> done);

private:
    StreamStore& store_;
    Transactions& transactions_;
    const Clock& clock_;
    const std::chrono::milliseconds wait_;
};

} // namespace queen::broker
