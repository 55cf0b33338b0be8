#pragma once
#include "base/permits.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/transactions/transaction_request.hpp"
#include "metrics/activity.hpp"

#include <functional>

namespace queen::broker {

class AckRegistry;
class DedupCache;
class Encryption;
class Segments;
class SegmentWriter;
class TransactionBatches;
struct CursorChange;

/// Commits pushes, acks, timers, keys, positions and stream state together, over any queues.
/// Committed changes are announced before the result is returned.
///
/// Transactions that only push and complete leased messages share a statement and a commit (see
/// TransactionBatches). Any other runs alone, and so does one that a batch could not commit.
/// @thread worker
class Transactions {
public:
    struct Dependencies {
        store::Database& database;
        Segments& segments;
        Announcer& announcer;
        Encryption& encryption;
        Timers& timers;
        Workers& workers;
        const Clock& clock;
        metrics::Activity& activity;
        DedupCache* dedup = nullptr;     ///< null: the database compares every message
        AckRegistry* registry = nullptr; ///< null: transactions with acks run alone
        std::function<bool()> kv_enabled = [] { return true; };
        /// Receives the positions that may have made messages available.
        std::function<void(const CursorChange&)> moved = [](const CursorChange&) {};
    };
    struct Options {
        int zstd_level = 1;
        std::chrono::milliseconds wait{30'000};       ///< for a statement to start
        std::size_t max_batches = Permits::kMinLimit; ///< upper bound of the adaptive limit
    };

    Transactions(Dependencies dependencies, Options options);
    ~Transactions();

    /// Stages the request's timers, and gives its pushes the transaction ids that they lack.
    Task<TransactionResult> run(TransactionRequest& request);

    Permits::Stats permits() const;

private:
    class Operation;

    const Dependencies parts_;
    Uuid7 ids_;
    const std::unique_ptr<const SegmentWriter> writer_;
    const std::unique_ptr<TransactionBatches> batches_;
};

} // namespace queen::broker
