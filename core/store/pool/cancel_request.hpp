#pragma once
#include "base/result.hpp"

#include <chrono>

struct pg_conn;

namespace queen::store {

/// Cancels the statement that runs on `connection`. It uses the protocol's cancel request, which
/// needs no connection slot and which a pooler forwards to the right backend.
///
/// After a failure the request may still arrive and hit a later statement, so the caller must close
/// the connection.
/// @errors unavailable, timeout
Result<void> request_cancel(pg_conn* connection, std::chrono::milliseconds timeout);

} // namespace queen::store
