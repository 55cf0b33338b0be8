#pragma once
#include "broker/jobs/jobs.hpp"
#include "broker/push/encryption.hpp"
#include "broker/statistics/event_reporter.hpp"
#include "model/encryption.hpp"

#include <string>

namespace queen::broker {

/// Decrypts a stored value of a job in place. A failure becomes a condition of the job's queue, if
/// `job` names one.
/// @errors undecryptable
[[nodiscard]] inline Result<void> decrypt_value(Engine& engine, JobName job, std::string& value,
                                                bool encrypted) {
    std::string scratch;
    const auto clear = decrypt(value, encrypted, engine.encryption.cipher(), scratch);
    if (!clear && !job.queue.empty()) {
        engine.events.add({std::string(job.tenant), std::string(job.queue),
                           metrics::QueueEvent::Kind::undecryptable});
    }
    return clear.transform([&value](std::string_view json) { value = json; });
}

} // namespace queen::broker
