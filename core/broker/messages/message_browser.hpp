#pragma once
#include "broker/engine.hpp"
#include "broker/messages/message.hpp"
#include "broker/messages/paging.hpp"

namespace queen {
class Cipher;
}

namespace queen::broker {

/// An absent filter matches everything.
struct MessageFilter {
    std::optional<std::string> queue, partition, name_space, task;
    std::optional<MessageStatus> status;
    std::optional<WallTime> from; ///< absent: an hour before `to`, or before now
    std::optional<WallTime> to;   ///< exclusive
};

/// Shows messages without consuming them. The database names the candidates for a page. The browser
/// selects those with the requested status, and reads their segments a few at a time.
/// @thread worker
class MessageBrowser {
public:
    // A page that reaches one of these two limits has `complete: false` and a cursor.
    static constexpr int kMaxScans = 4; ///< needed for a status that few messages have
    static constexpr std::int64_t kMaxReadBytes = 256 << 20; ///< of segments

    static constexpr std::int32_t kMaxSkipped = 10'000;
    static constexpr std::int64_t kBatchBytes = 8 << 20; ///< of segments in one statement
    /// Beyond this, a page lists messages without their payloads. Each payload appears twice.
    static constexpr std::int64_t kMaxPayloadBytes = 8 << 20;

    /// @param reads not those of the statistics, so that browsing cannot starve them
    /// @param cipher null: encrypted payloads are shown as their envelopes
    MessageBrowser(store::Database& database, SharedReads& reads, const Clock& clock,
                   const Cipher* cipher)
        : database_(database), reads_(reads), cipher_(cipher), pager_(clock) {}

    /// Lists messages, newest first.
    /// @errors invalid_argument: an offset beyond kMaxSkipped at which no page ended
    Task<Report> list(std::string_view tenant, const MessageFilter& filter,
                      PageRequest<MessageKey> request);
    /// Describes a message that is stored, or that has a dead letter.
    Task<Report> find(std::string_view tenant, const MessageAddress& address);

private:
    Task<Report> read_page(std::string_view tenant, const MessageFilter& filter,
                           const Page<MessageKey>& page);
    Task<Report> read_message(std::string_view tenant, const MessageAddress& address);

    store::Database& database_;
    SharedReads& reads_;
    const Cipher* cipher_;
    Pager<MessageKey> pager_;
};

} // namespace queen::broker
