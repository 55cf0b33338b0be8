#pragma once
#include "broker/engine.hpp"
#include "broker/push/push_request.hpp"

namespace queen::broker {

/// Stores messages in the database, or in the spool during maintenance or an outage. Each partition
/// receives its messages in the order of the calls. The partitions of a request succeed or fail
/// independently. Stored messages are announced before the task ends.
///
/// The transaction ids move from the request into the results, which are in the order of the items.
/// @errors too_large: more than kMaxPushItems. overloaded: a queue has reached its maxPending.
/// Nothing is stored in either case. Every other failure is in the result of an item.
Task<Result<PushResults>> push(Engine& engine, PushRequest& request);

/// Whether pushes should avoid the database, because of maintenance or a known outage.
bool is_spooling(const Engine& engine);
SpoolStatus spool_status(const Engine& engine);

} // namespace queen::broker
