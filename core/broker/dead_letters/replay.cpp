#include "broker/dead_letters/replay.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "broker/enqueue/conflicts.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/messages/message_view.hpp"
#include "broker/push/append.hpp"
#include "broker/push/encryption.hpp"
#include "model/encryption.hpp"
#include "model/hash.hpp"
#include "model/headers.hpp"
#include "model/job_fields.hpp"
#include "model/names.hpp"
#include "model/segment.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <map>

namespace queen::broker {
namespace {

using namespace store;

/// A statement that loses a race, such as a deadlock, is repeated up to this attempt.
constexpr int kMaxAttempts = 3;
/// A batch becomes one segment for each partition, so it has the size of an ordinary push.
constexpr std::size_t kBatchLetters = 250;
constexpr std::int64_t kBatchBytes = 1 << 20;

struct ReplayedFrame {
    Uuid id;
    std::int32_t segment, frame;
    QUEEN_SQL_ROW(replayed_frame, id, segment, frame)
};

/// sql/functions/dead_letters/replay.sql explains the results.
struct MoveResult {
    Uuid id;
    std::string result;
    Uuid partition_id;
    Offset offset;
    bool encrypted; ///< with "refused": the encryption mode that the destination requires
    std::int32_t priority;
    std::optional<std::string> parent_queue, parent_id; ///< with "given_up", if they are known
    std::optional<std::string> unserved_group;
};

const Query<std::vector<MoveResult>(std::vector<ReplayedFrame>, std::vector<SegmentArgument>,
                                    bool to_group, std::optional<std::string> group)>
    kMove{
        "dlq_move",
        R"sql(select id, result, partition_id, coalesce("offset", -1), encrypted is true, priority,
       parent_queue, parent_id, unserved_group
from queen.log_dlq_move_v5($1, $2, $3, $4))sql" QUEEN_REPLICATED,
        {.growth = Growth::data}};

const Query<std::vector<Uuid>(std::vector<Uuid> letters)> kParentsOfDeadChildren{
    "parents_of_dead_children", "select * from queen.parents_of_dead_children($1)", kRead};

/// Takes out the dead letters whose replay an operator has to ask for by their ids.
Task<Result<void>> skip_doubtful(Database& database, std::vector<DeadLetter>& letters,
                                 BulkResult& result) {
    std::vector<Uuid> jobs;
    for (const DeadLetter& letter : letters) {
        if (letter.job_id) {
            jobs.push_back(letter.id);
        }
    }
    std::vector<Uuid> parents;
    if (!jobs.empty()) {
        QUEEN_TRY(parents, database.run(kParentsOfDeadChildren(jobs)));
    }
    std::erase_if(letters, [&](const DeadLetter& letter) {
        const char* reason =
            letter.group == kConflictGroup && letter.offset < Offset{0}
                ? "its id belongs to a job of another task; replay it by its own id"
            : std::ranges::contains(parents, letter.id)
                ? "it has died of a child that is still dead; retry its children first, or retry "
                  "this one job with children"
                : nullptr;
        if (reason != nullptr) {
            result.skipped.emplace_back(letter.id, reason);
        }
        return reason != nullptr;
    });
    co_return {};
}

Result<void> check_replayable(std::string_view tenant, const DeadLetter& letter, const Replay& to) {
    if (letter.offset < Offset{0} && letter.group == "__timer__") {
        return fail(Errc::conflict,
                    "a dead letter of " + letter.group + " is not replayed: schedule it again");
    }
    if (to.partition.empty()) {
        return fail(Errc::conflict, "the partition of this dead letter is gone: name another");
    }
    return check_names_fit(tenant, to.queue, to.partition);
}

/// Only a broken connection leaves the outcome open. An error with a SQLSTATE was rolled back, and
/// a statement that got no connection was never sent.
bool may_have_committed(const Error& error) {
    return error.sqlstate.empty() && (error.code == Errc::transient ||
                                      error.code == Errc::timeout || error.code == Errc::internal);
}

/// @param cipher not null if `encrypt` is true
/// @errors conflict
Result<void> convert_payload(DeadLetter& letter, bool encrypt, const Cipher* cipher,
                             const std::string& queue) {
    if (encrypt && !letter.encrypted) {
        letter.payload = cipher->seal(letter.payload);
    } else if (!encrypt && letter.encrypted) {
        if (queue != letter.queue) {
            return fail(Errc::conflict, "this dead letter is encrypted, and queue " + queue +
                                            " is not; set its encryptionEnabled first");
        }
        std::string scratch;
        const auto opened = decrypt(letter.payload, true, cipher, scratch);
        if (!opened) {
            return fail(Errc::conflict,
                        "this dead letter is encrypted, queue " + queue +
                            " is not, and the letter cannot be opened: this broker has no "
                            "encryption key, or another one");
        }
        letter.payload = *opened;
    }
    letter.encrypted = encrypt;
    return {};
}

/// Stores the ids of the job's first message with the payload, unless an earlier replay has.
/// @return false if no key decrypts the payload
bool attach_original_ids(DeadLetter& letter, const Cipher* cipher) {
    std::string scratch;
    const auto stored = decrypt(letter.payload, letter.encrypted, cipher, scratch);
    if (!stored || (letter.encrypted && cipher == nullptr)) {
        return false;
    }
    const Content content = detach_headers(*stored);
    JobFields job = JobFields::of_members(content.options);
    if (job.original_transaction_id.empty()) {
        job.original_id = to_string(letter.message_id.known() ? letter.message_id : letter.id);
        job.original_transaction_id = letter.transaction_id;
        std::string payload = attach_headers(content.payload, content.headers, job.members());
        letter.payload = letter.encrypted ? cipher->seal(payload) : std::move(payload);
    }
    return true;
}

std::string describe_parent(const MoveResult& row) {
    return "its parent" + (row.parent_id ? " " + json::quoted(*row.parent_id) : "") +
           (row.parent_queue ? " in queue " + json::quoted(*row.parent_queue) : "");
}

Error absent_group_error(const std::string& group, const std::string& queue) {
    const std::string name =
        group == kQueueModeGroup ? "the default group" : "the group " + json::quoted(group);
    return {Errc::conflict,
            name + " does not read queue " + json::quoted(queue) +
                ", so nobody would receive the message; start its consumer, or name another group "
                "with toGroup (queenctl: --deliver-to; a group's retry_failed or retryFailed: to)",
            {}};
}

} // namespace

Result<void> check_may_run_again(std::string_view state, std::string_view job_id,
                                 std::string_view parent) {
    const std::string job = "job " + json::quoted(job_id);
    if (state == "given_up") {
        return fail(Errc::conflict,
                    job + " was given up by " + std::string(parent) +
                        ", which would not use or undo its effects; repair the parent instead, or "
                        "retry this one job with force to run it anyway");
    }
    if (state == "cancelled") {
        return fail(Errc::conflict, job + " was cancelled, alone or with its parent; "
                                          "retry this one job by its id to run it anyway");
    }
    if (state == "compensating") {
        return fail(Errc::conflict, "a failure hook is undoing the steps of " + job +
                                        "; retry it with restart once the hook has finished. "
                                        "If the hook is dead, replay or delete its notice first");
    }
    if (state == "hook_dead") {
        return fail(
            Errc::conflict,
            "the failure hook of " + job +
                " has died before it could undo the steps; replay or delete its "
                "notice among the dead letters of the $failures queue, and then restart the job");
    }
    if (state == "compensated") {
        return fail(Errc::conflict,
                    "a failure hook has undone steps of " + job +
                        "; retry it with restart to begin again, or with force to keep them");
    }
    return {};
}

/// Replays some dead letters of a tenant. It usually takes one statement, and more if one of them
/// keeps its segment from being stored.
class Replayer::Batch {
public:
    Batch(Replayer& owner, std::string_view tenant, std::vector<DeadLetter> letters,
          const ReplayTarget& target)
        : owner_(owner), tenant_(tenant), recipients_(target.recipients.value_or(kFailedGroup)) {
        for (DeadLetter& letter : letters) {
            Replay replay{.letter_id = letter.id,
                          .queue = target.queue.value_or(letter.queue),
                          .partition = target.partition.value_or(letter.partition),
                          .group = letter.group,
                          .original_transaction_id = letter.transaction_id,
                          .transaction_id = "dlq:" + to_string(letter.id),
                          .message_id = owner.ids_.next()};
            if (!attach_original_ids(letter, owner.encryption_.cipher()) &&
                letter.message_id.known()) {
                replay.message_id = letter.message_id; // idempotency keys depend on it
            }
            const SegmentForm form{.encrypted = letter.encrypted};
            Item& item = items_.emplace_back(Item{std::move(letter), std::move(replay), form});
            if (const auto allowed = check_replayable(tenant, item.letter, item.replay); !allowed) {
                item.finish(Replay::Status::rejected, allowed.error());
            }
        }
    }

    /// @return the results in the order of the dead letters
    Task<std::vector<Replay>> run() {
        for (int attempt = 1; !std::ranges::all_of(items_, &Item::finished);) {
            const auto moved = co_await move_once();
            if (moved || (moved.error().code == Errc::transient &&
                          !moved.error().sqlstate.empty() && attempt++ < kMaxAttempts)) {
                continue;
            }
            for (Item& item : items_) {
                item.finish(may_have_committed(moved.error()) ? Replay::Status::unknown
                                                              : Replay::Status::failed,
                            moved.error());
            }
        }
        std::vector<Replay> replays;
        replays.reserve(items_.size());
        for (Item& item : items_) {
            replays.push_back(std::move(item.replay));
        }
        co_return replays;
    }

private:
    struct Item {
        DeadLetter letter;
        Replay replay;
        SegmentForm form;
        bool finished = false;

        void finish(Replay::Status status, Error error = {}) {
            if (!std::exchange(finished, true)) {
                replay.status = status;
                replay.error = std::move(error);
            }
        }
    };
    struct Segment {
        std::vector<Item*> items;
        bool closed = false; ///< the partition's next dead letter needs a segment of its own
        std::string hashes, frames, blob;
    };
    using Segments = std::map<std::pair<std::string_view, std::string_view>, Segment>;

    /// The first unfinished dead letters of each partition that can share a segment.
    Segments next_segments() {
        Segments segments;
        for (Item& item : items_) {
            if (item.finished) {
                continue;
            }
            Segment& segment = segments[{item.replay.queue, item.replay.partition}];
            const DeadLetter& first =
                segment.items.empty() ? item.letter : segment.items[0]->letter;
            segment.closed = segment.closed || first.encrypted != item.letter.encrypted ||
                             (recipients_.failed_group && first.group != item.letter.group);
            if (segment.closed) {
                continue;
            }
            Frame frame = frame_of(item.letter);
            frame.message_id = item.replay.message_id;
            frame.transaction_id = item.replay.transaction_id;
            if (const auto added = append_frame(segment.frames, frame); !added) {
                item.finish(Replay::Status::failed, added.error());
                continue;
            }
            segment.hashes += hash_transaction_id(frame.transaction_id).view();
            segment.items.push_back(&item);
        }
        std::erase_if(segments, [](const auto& entry) { return entry.second.items.empty(); });
        return segments;
    }

    Task<Result<void>> move_once() {
        Segments segments = next_segments();
        std::vector<ReplayedFrame> frames;
        std::vector<SegmentArgument> arguments;
        for (auto& [names, segment] : segments) {
            segment.blob = compress_segment(segment.frames, owner_.zstd_level_);
            arguments.push_back({tenant_, names.first, names.second, segment.hashes, segment.blob,
                                 segment.items.front()->letter.encrypted});
            for (std::int32_t frame = 0; const Item* item : segment.items) {
                frames.push_back(
                    {item->letter.id, static_cast<std::int32_t>(arguments.size()), frame++});
            }
        }
        if (frames.empty()) {
            co_return {};
        }
        QUEEN_TRY(const auto rows,
                  owner_.database_.run(
                      kMove(frames, arguments, recipients_.failed_group, recipients_.named)));
        if (std::ranges::count(rows, "again", &MoveResult::result) == std::ssize(rows)) {
            co_return fail(Errc::store_failed, "the database replayed none of the dead letters");
        }
        std::map<Uuid, const MoveResult*> results;
        for (const MoveResult& row : rows) {
            results[row.id] = &row;
        }
        for (const auto& [names, segment] : segments) {
            Arrival arrival{std::string(names.second), {}, 0, 0};
            for (Item* item : segment.items) {
                const MoveResult& row = *results.at(item->letter.id);
                apply(*item, row);
                if (row.result == "moved") {
                    arrival.partition_id = row.partition_id;
                    ++arrival.frames;
                    arrival.priority = std::max(arrival.priority, row.priority);
                }
            }
            if (arrival.frames > 0) {
                owner_.announcer_.arrived(tenant_, names.first, plugin::Origin::transaction,
                                          {&arrival, 1});
            }
        }
        co_return {};
    }

    void apply(Item& item, const MoveResult& row) {
        item.replay.offset = row.offset;
        if (row.result == "moved") {
            item.replay.unserved_group = row.unserved_group;
            item.finish(Replay::Status::moved);
        } else if (row.result == "refused") {
            change_encryption(item, row.encrypted);
        } else if (row.result == "job_exists") {
            item.finish(Replay::Status::rejected,
                        {Errc::conflict, "an unfinished job has the id of this dead letter", {}});
        } else if (row.result == "no_group") {
            item.finish(Replay::Status::rejected,
                        absent_group_error(recipients_.named.value_or(item.letter.group),
                                           item.replay.queue));
        } else if (const auto allowed = check_may_run_again(
                       row.result, item.letter.job_id.value_or(""), describe_parent(row));
                   !allowed) {
            item.finish(Replay::Status::rejected, allowed.error());
        } else if (row.result != "again") {
            item.replay.message_id = {};
            item.finish(row.result == "duplicate" ? Replay::Status::duplicate
                                                  : Replay::Status::gone);
        }
    }

    void change_encryption(Item& item, bool encrypt) {
        Encryption& encryption = owner_.encryption_;
        const std::string& queue = item.replay.queue;
        const auto changed = encryption.change(item.form, tenant_, queue, encrypt).and_then([&] {
            return convert_payload(item.letter, encrypt, encryption.cipher(), queue);
        });
        if (!changed) {
            const bool lacks_key = changed.error().code == Errc::conflict;
            item.finish(lacks_key ? Replay::Status::rejected : Replay::Status::failed,
                        changed.error());
        }
    }

    Replayer& owner_;
    const std::string_view tenant_;
    const Recipients recipients_;
    std::vector<Item> items_;
};

Task<Replay> Replayer::replay(std::string_view tenant, Uuid letter_id, ReplayTarget target) {
    auto found = co_await find_dead_letters(database_, tenant, std::span(&letter_id, 1), 0);
    if (!found || found->empty()) {
        co_return found ? Replay{} : Replay{Replay::Status::failed, found.error()};
    }
    co_return co_await replay_one(tenant, std::move(found->front()), std::move(target));
}

Task<Replay> Replayer::replay_newest(std::string_view tenant, const MessageAddress& address,
                                     std::optional<Recipients> recipients) {
    auto found = co_await newest_dead_letter(database_, tenant, address);
    if (!found || !*found) {
        co_return found ? Replay{} : Replay{Replay::Status::failed, found.error()};
    }
    const ReplayTarget target{{}, {}, std::move(recipients)};
    co_return co_await replay_one(tenant, std::move(**found), target);
}

Task<Replay> Replayer::replay_one(std::string_view tenant, DeadLetter letter, ReplayTarget target) {
    if (!target.recipients && target.queue.value_or(letter.queue) != letter.queue) {
        target.recipients.emplace();
    }
    std::vector<DeadLetter> letters;
    letters.push_back(std::move(letter));
    Batch batch(*this, tenant, std::move(letters), target);
    auto replays = co_await batch.run();
    co_return std::move(replays.front());
}

Task<BulkResult> Replayer::replay_all(std::string_view tenant, std::span<const Uuid> ids,
                                      Recipients recipients, bool skips_doubtful) {
    const ReplayTarget target{{}, {}, std::move(recipients)};
    BulkResult result;
    while (!ids.empty() && !result.error) {
        const auto wanted = ids.first(std::min(ids.size(), kBatchLetters));
        auto letters = co_await find_dead_letters(database_, tenant, wanted, kBatchBytes);
        if (!letters) {
            result.error = letters.error();
            break;
        }
        const auto cut = std::ranges::find(*letters, false, &DeadLetter::available);
        const auto next = cut == letters->end() ? wanted.end() : std::ranges::find(wanted, cut->id);
        ids = ids.subspan(static_cast<std::size_t>(next - wanted.begin()));
        letters->erase(cut, letters->end());
        if (skips_doubtful) {
            if (const auto skipped = co_await skip_doubtful(database_, *letters, result);
                !skipped) {
                result.error = skipped.error();
                break;
            }
        }
        Batch batch(*this, tenant, std::move(*letters), target);
        const auto replays = co_await batch.run();
        for (const Replay& one : replays) {
            if (one.status == Replay::Status::moved) {
                ++result.changed;
                if (one.unserved_group) {
                    result.unserved_groups.insert(*one.unserved_group);
                }
            } else if (one.status == Replay::Status::duplicate) {
                result.skipped.emplace_back(one.letter_id, "the queue already has this message");
            } else if (one.status == Replay::Status::rejected) {
                result.skipped.emplace_back(one.letter_id, one.error.message);
            } else if (one.status != Replay::Status::gone) {
                result.error = one.error;
            }
        }
    }
    co_return result;
}

} // namespace queen::broker
