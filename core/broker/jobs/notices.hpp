// Tells applications that their jobs are dead or cancelled. See sql/functions/jobs/notices.sql.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "model/uuid7.hpp"

#include <string>

namespace queen::broker {

/// Makes a queue record notices. @return the name of the queue that receives them
/// @errors not_found; invalid_argument
Task<Result<std::string>> subscribe_to_notices(Engine& engine, std::string_view tenant,
                                               std::string_view queue);

/// Enqueues some of the notices that are due. One that fails is due again later.
/// @param taker the same in each call of a broker
/// @return whether there were any for this broker
/// @errors conflict: a notice needs an encryption key that this broker lacks
Task<Result<bool>> relay_notices(Engine& engine, const Uuid& taker);

} // namespace queen::broker
