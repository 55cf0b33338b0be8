// Finding, listing and deleting dead letters.
#pragma once
#include "broker/engine.hpp"
#include "broker/messages/message.hpp"
#include "broker/messages/paging.hpp"
#include "broker/messages/selection.hpp"

#include <span>

namespace queen {
class Cipher;
}

namespace queen::broker {

/// A message that a group failed to process, as it was stored.
struct DeadLetter {
    Uuid id;
    Uuid partition_id;
    std::string queue;
    std::string partition; ///< empty if the partition was deleted
    std::string group;
    Offset offset{-1};
    Uuid message_id; ///< unknown if it was not recorded
    std::string transaction_id;
    Uuid trace_id;
    std::string producer_sub;
    std::string payload;
    bool encrypted = false;
    bool available = true; ///< false if the payload was left out because the page is full
    std::optional<std::string> error;
    std::int32_t retries = 0;
    std::optional<WallTime> created_at; ///< of the message
    WallTime failed_at{};
    /// Set for a timer that failed. `partition` is then its destination, and `partition_id` is the
    /// id of its queue, as for any message that was never appended.
    std::optional<std::string> timer_key;
    std::optional<std::string> job_id, task, error_type;
};

struct DeadLetterFilter {
    std::optional<std::string> queue; ///< a selection that names a failure needs it
    JobSelection selection{};
};

/// @thread worker
class DeadLetterBrowser {
public:
    /// The payloads and errors of a page, enough for 1,000 messages of 8 KiB. Each payload appears
    /// twice in the document. The first dead letter is always complete.
    static constexpr std::int64_t kMaxPageBytes = 8 << 20;

    /// @param reads not those of the statistics, so that browsing cannot starve them
    /// @param cipher null: encrypted payloads are shown as their envelopes
    DeadLetterBrowser(store::Database& database, SharedReads& reads, const Clock& clock,
                      const Cipher* cipher)
        : database_(database), reads_(reads), cipher_(cipher), pager_(clock) {}

    /// Lists dead letters, newest first, and counts all that match. A selection that names a
    /// failure is searched for among a bounded number of them, and takes no offset.
    Task<Report> list(std::string_view tenant, const DeadLetterFilter& filter,
                      PageRequest<DeadLetterKey> request);

private:
    Task<Report> read_page(std::string_view tenant, const DeadLetterFilter& filter,
                           const Page<DeadLetterKey>& page);

    store::Database& database_;
    SharedReads& reads_;
    const Cipher* cipher_;
    Pager<DeadLetterKey> pager_;
};

using FoundDeadLetter = Result<std::optional<DeadLetter>>;

/// Those that exist, in the order of `ids`. After the first, payloads are left out beyond `bytes`.
Task<Result<std::vector<DeadLetter>>> find_dead_letters(store::Database& database,
                                                        std::string_view tenant,
                                                        std::span<const Uuid> ids,
                                                        std::int64_t bytes);
/// Finds a message's newest dead letter, of any group. Without an offset, the address means the
/// message with that transaction id that failed last.
Task<FoundDeadLetter> newest_dead_letter(store::Database& database, std::string_view tenant,
                                         const MessageAddress& address);

/// Deletes all dead letters of a message. @return their number
Task<Result<std::int64_t>> delete_dead_letters(Engine& engine, std::string_view tenant,
                                               const MessageAddress& address);

} // namespace queen::broker
