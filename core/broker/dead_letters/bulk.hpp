// Replays or deletes many dead letters, oldest first. Each call does one page.
#pragma once
#include "broker/dead_letters/replay.hpp"

namespace queen::broker {

/// It needs a queue or ids.
struct DeadLetterPage {
    static constexpr std::int32_t kMaxLimit = 1'000;

    DeadLetterFilter filter;
    std::vector<Uuid> ids{};
    std::optional<ReplayKey> after{};
    std::int32_t limit = kMaxLimit;
};

Task<BulkResult> replay_dead_letters(Engine& engine, std::string_view tenant,
                                     const DeadLetterPage& page, const Recipients& recipients);
Task<BulkResult> delete_dead_letters(Engine& engine, std::string_view tenant,
                                     const DeadLetterPage& page);
/// Deletes every page. @return the number of dead letters
Task<Result<std::int64_t>> purge_dead_letters(Engine& engine, std::string_view tenant,
                                              DeadLetterFilter filter);

/// The dead letters that replay_dead_letters() would take, in its order and without their payloads.
Task<Result<std::vector<DeadLetter>>> letters_to_replay(Engine& engine, std::string_view tenant,
                                                        const DeadLetterPage& page);

} // namespace queen::broker
