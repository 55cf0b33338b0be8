// What the calls that can both add and delete data add to the database.
#pragma once
#include "ports/stream_store.hpp"
#include "ports/transaction_store.hpp"
#include "store/pool/parameters.hpp"

#include <algorithm>
#include <vector>

namespace queen::store {

inline Growth growth_of(const std::vector<TimerOp>& ops) {
    const auto cancels = [](const TimerOp& op) { return op.kind == TimerOp::Kind::cancel; };
    return std::ranges::all_of(ops, cancels) ? Growth::none : Growth::data;
}

inline Growth growth_of(const std::vector<KvOp>& ops) {
    const auto stores = [](const KvOp& op) {
        return !op.is_read() && op.kind != KvOp::Kind::remove && op.kind != KvOp::Kind::check;
    };
    return std::ranges::any_of(ops, stores) ? Growth::data : Growth::none;
}

inline Growth growth_of(const TransactionCall& call) {
    return std::max({call.segments.empty() ? Growth::none : Growth::data,
                     call.letters.empty() ? Growth::none : Growth::dead_letters,
                     growth_of(call.timers), growth_of(call.kv)});
}

inline Growth growth_of(const StreamCycle& cycle, const TransactionCall& call) {
    const bool stores = std::ranges::any_of(cycle.changes, [](const auto& change) {
        const auto& [key, value] = change;
        return value.has_value();
    });
    return stores ? Growth::data : growth_of(call);
}

} // namespace queen::store
