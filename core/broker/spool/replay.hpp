#pragma once
#include "broker/push/push_request.hpp"
#include "spool/files.hpp"
#include "spool/record.hpp"

#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

/// True if the item failed because of the database's state and not because of its own content.
bool is_outage(const PushItemResult& result);

/// The replay of one spool file. The caller alternates next_request() and record() until done().
/// Replay keeps message ids and transaction ids, so the dedup window absorbs a repeated attempt.
class FileReplay {
public:
    /// A message is rejected after this many errors that are not temporary.
    static constexpr int kAttempts = 5;

    FileReplay(std::string file, const Cipher* cipher);
    FileReplay(const FileReplay&) = delete;
    FileReplay& operator=(const FileReplay&) = delete;

    bool done() const { return pending_.empty(); }
    /// The oldest pending message and all later ones that can share its request.
    PushRequest next_request();
    /// Applies the results of the last request. @return the first error among them
    std::optional<std::string> record(const PushResults& results);

    const spool::Contents& contents() const { return contents_; }
    const spool::Files::Records& rejected() const { return rejected_; }
    const std::string& rejection_reason() const { return rejection_reason_; } ///< the latest

private:
    struct Pending {
        const spool::Message* message;
        spool::PartitionHash partition;
        std::size_t offset, size; ///< of its subject and payload in payloads_
        std::size_t headers;      ///< the size of those, which follow
        JobFields job;
        int errors = 0;
        bool finished = false;
    };
    void reject(const spool::Message& message, spool::PartitionHash partition,
                std::string_view reason);

    const std::string file_;
    const spool::Contents contents_;
    const std::shared_ptr<std::string> payloads_; ///< decrypted; shared with requests in flight
    std::vector<Pending> pending_;
    std::vector<std::size_t> sent_; ///< index in pending_ of each item of the last request
    spool::Files::Records rejected_;
    std::string rejection_reason_;
};

} // namespace queen::broker
