// What the calls that can both add and delete data add to the database.
#pragma once
#include "broker/kv/kv_arguments.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "ports/stream_store.hpp"
#include "ports/transaction_store.hpp"
#include "store/pool/parameters.hpp"

#include <algorithm>
#include <vector>

namespace queen::store {

inline Growth growth_of(const TransactionCall& call) {
    return std::max({call.segments.empty() ? Growth::none : Growth::data,
                     call.letters.empty() ? Growth::none : Growth::dead_letters,
                     broker::growth_of(call.timers), broker::growth_of(call.kv)});
}

inline Growth growth_of(const StreamCycle& cycle, const TransactionCall& call) {
    const bool stores = std::ranges::any_of(cycle.changes, [](const auto& change) {
        const auto& [key, value] = change;
        return value.has_value();
    });
    return stores ? Growth::data : growth_of(call);
}

} // namespace queen::store
