// A push item with a delay waits as a timer, because a message in the log would hold back the rest
// of its partition.
#pragma once
#include "broker/produce/push.hpp"
#include "broker/transactions/transaction_request.hpp"

namespace queen::broker {

inline bool is_delayed(const PushItem& item) noexcept {
    return item.delay.count() > 0 || item.at || !item.debounce.key.empty();
}

/// push() for a request with delayed items. The timer's key comes from the partition and the
/// transaction id, so a push that is sent again replaces its waiting message.
Task<PushResults> push_with_delays(Engine& engine, PushRequest& request);

/// Runs a transaction whose delayed pushes become timers in it.
Task<TransactionResult> commit_with_delays(Engine& engine, TransactionRequest& request);

} // namespace queen::broker
