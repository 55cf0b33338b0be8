// Finds out what has taken the id of a duplicate.
#pragma once
#include "broker/push/freed_ids.hpp"
#include "broker/push/push_request.hpp"
#include "broker/segments.hpp"

#include <optional>

namespace queen::broker {

/// Where the first message with a duplicate's id is. If no field is set, a job has that id.
struct OriginalPlace {
    std::optional<Segments::Position> message{}; ///< it has been appended
    std::string timer_key{};                     ///< it may be a delayed push
    /// The task of an earlier frame of the same segment, which is about to take the job id.
    std::optional<std::string> rival_task{};
};

/// The place for each of an outcome's `repeats`.
std::vector<OriginalPlace> original_places(const PushSegment& sent, const PushOutcome& outcome);

struct Duplicate {
    std::string_view tenant;
    const PushItem* item;
    OriginalPlace place;
};

struct Original {
    Uuid message_id{};  ///< all zeros if it is not appended, or has been deleted
    std::string task{}; ///< empty if it is unknown, or the duplicate names no task
    /// Its partition, if that is another one and the duplicate's job id is only its message's id.
    /// Each partition has its own message ids, so the producer has not meant a repeat.
    std::string other_partition{};
};

/// Completes the result of a duplicate. If its original could not be read, the item fails.
void set_original(PushItemResult& result, Result<Original> original);

/// @thread worker
class Originals {
public:
    /// @param cipher null: the broker has no key
    Originals(store::Database& database, Segments& segments, const Cipher* cipher)
        : database_(database), segments_(segments), cipher_(cipher) {}

    /// One result for each duplicate. A failed read is an error only for a duplicate that names a
    /// task, because its producer must not take it for a repeat of that task.
    Task<std::vector<Result<Original>>> find(std::span<const Duplicate> duplicates);
    /// See free_ids().
    Task<Result<std::vector<std::size_t>>> free(std::span<const RepeatedId> repeats) {
        return free_ids(database_, repeats);
    }

private:
    using Found = std::vector<Result<Original>>;

    Task<> read_messages(std::span<const Duplicate> duplicates, std::vector<std::size_t> wanted,
                         Found& found);
    Task<> read_tasks(std::span<const Duplicate> duplicates, Found& found);

    store::Database& database_;
    Segments& segments_;
    const Cipher* const cipher_;
};

} // namespace queen::broker
