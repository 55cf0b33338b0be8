#pragma once
#include "broker/messages/dead_letters.hpp"
#include "model/uuid7.hpp"

#include <set>
#include <span>
#include <vector>

namespace queen::broker {

class Encryption;

/// The consumer groups that receive a replayed message. The default is all of them.
struct Recipients {
    bool failed_group = false;          ///< only the group that failed
    std::optional<std::string> named{}; ///< only this group
};
inline const Recipients kFailedGroup{.failed_group = true};

/// Where a dead letter is replayed. The default is where it came from, for the group that failed.
/// Another queue may have other groups, so there the default is all of them.
struct ReplayTarget {
    std::optional<std::string> queue, partition;
    std::optional<Recipients> recipients{};
};

struct Replay {
    enum class Status {
        moved,     ///< the message is stored and the dead letter is deleted
        duplicate, ///< the destination already has the message; the dead letter stays
        gone,      ///< there is no such dead letter, or another replay was faster
        rejected,  ///< it cannot be replayed; see `error`
        failed,    ///< nothing was changed; see `error`
        unknown    ///< the statement failed, but it may have committed; see `error`
    };
    Status status = Status::gone;
    Error error{};

    // Valid for moved and duplicate.
    Uuid letter_id{};
    std::string queue{}, partition{}; ///< the destination
    std::string group{};              ///< the group that failed
    std::string original_transaction_id{};
    std::string transaction_id{};
    Uuid message_id{}; ///< unknown for a duplicate
    Offset offset{-1};
    std::optional<std::string> unserved_group{}; ///< the only recipient, if it has no consumer
};

/// One page of a command on many jobs or dead letters.
struct BulkResult {
    std::int64_t changed = 0;
    std::vector<std::pair<Uuid, std::string>> skipped{}; ///< dead letters that stay, and why
    std::optional<std::string> next{};                   ///< where to continue; absent at the end
    std::optional<Error> error{};                        ///< the failure that ended the page early
    std::set<std::string> unserved_groups{};             ///< those of its replays
};

/// Rejects the retry of a job that is cancelled, compensated, or given up by its parent.
/// @param state of a job or a replay; see sql/functions/jobs/ownership.sql
/// @param parent names that parent in a sentence
/// @errors conflict
Result<void> check_may_run_again(std::string_view state, std::string_view job_id,
                                 std::string_view parent = "its parent");

/// Puts dead letters back into queues. One transaction stores the message and deletes the dead
/// letter. The message keeps its payload, trace id and producer, and gets a new id and the
/// transaction id "dlq:<id of the dead letter>", so a repeated replay stores nothing. The payload
/// is encrypted or decrypted if the destination requires it. JobFields carries the first ids.
/// @thread worker
class Replayer {
public:
    Replayer(store::Database& database, Announcer& announcer, Encryption& encryption,
             int zstd_level)
        : database_(database), announcer_(announcer), encryption_(encryption),
          zstd_level_(zstd_level) {}

    Task<Replay> replay(std::string_view tenant, Uuid letter_id, ReplayTarget target);
    /// Replays the newest dead letter of a message.
    Task<Replay> replay_newest(std::string_view tenant, const MessageAddress& address,
                               std::optional<Recipients> recipients);
    /// Replays dead letters in batches, in order. Stops at the first failure, so that a retry keeps
    /// the order.
    /// @param skips_doubtful leaves the jobs that have lost their ids (enqueue/conflicts.hpp), and
    /// those that would die of a dead child again
    Task<BulkResult> replay_all(std::string_view tenant, std::span<const Uuid> ids,
                                Recipients recipients, bool skips_doubtful = false);

private:
    class Batch;

    Task<Replay> replay_one(std::string_view tenant, DeadLetter letter, ReplayTarget target);

    store::Database& database_;
    Announcer& announcer_;
    Encryption& encryption_;
    const int zstd_level_;
    Uuid7 ids_;
};

} // namespace queen::broker
