// Messages that start their job. sql/functions/workflows/entities.sql has the rules.
#pragma once
#include "broker/push/segment_packer.hpp"
#include "broker/workflows/steps.hpp"

namespace queen::broker {

/// The job that a message starts unless one with its id is unfinished.
struct StartCall {
    PushItem item; ///< with the queue and the job id
    std::string producer;
};

struct StartedMessage {
    bool stored; ///< false if the entity has had a message with this id
    bool started;
};

/// It first waits briefly for a job with this id that is staged.
/// @errors conflict: the queue is ordered, or the entity has too many unread messages
Task<Result<StartedMessage>> send_or_start(Engine& engine, JobName job, std::string_view topic,
                                           const JobMessage& message, const StartCall& start);

} // namespace queen::broker
