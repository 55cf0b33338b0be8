#include "broker/streams/streams.hpp"

namespace queen::broker {
namespace {

CycleResult result_of(TransactionResult transaction, const CycleOutcome& outcome) {
    CycleResult result{std::move(transaction), outcome.source_queue};
    if (!outcome.rejection.empty()) {
        result.transaction.error.message = outcome.rejection;
        result.skipped = outcome.skipped;
    }
    if (const auto& settled = outcome.transaction.settled; !settled.empty()) {
        result.acked = settled.front().acks.size();
        result.lease_released = settled.front().lease_released;
    }
    return result;
}

} // namespace

void Streams::commit(StreamCycle cycle, TransactionRequest transaction,
                     std::function<void(const CycleResult&)> done) {
    // The transaction may call the store several times, for example to encrypt its segments.
    auto latest = std::make_shared<CycleOutcome>();
    transaction.commit = [this, latest, shared = std::make_shared<StreamCycle>(std::move(cycle))](
                             SteadyTime deadline, TransactionCall call,
                             Done<TransactionOutcome> stored) {
        store_.commit(deadline, shared, std::move(call),
                      [latest, stored = std::move(stored)](Result<CycleOutcome> outcome) {
                          if (!outcome) {
                              stored(fail(std::move(outcome.error())));
                              return;
                          }
                          *latest = std::move(*outcome);
                          stored(latest->transaction);
                      });
    };
    transactions_.run(std::move(transaction),
                      [latest, done = std::move(done)](TransactionResult result) {
                          done(result_of(std::move(result), *latest));
                      });
}

} // namespace queen::broker
