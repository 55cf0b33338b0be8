#pragma once
#include "base/clock.hpp"
#include "base/json/json.hpp"
#include "cli/client.hpp"
#include "replay/observations.hpp"

#include <unordered_map>

namespace queen::bench::replay {

/// Reads a queue's log by offset, and the brokers' delivery logs. It takes no lease, moves no
/// cursor, and keeps no payload. start() and read() throw std::runtime_error if a request fails.
class Recorder {
public:
    /// @param group whose deliveries are recorded; by default, queue mode or else the first
    Recorder(ctl::Client client, std::string queue, std::string group = {})
        : queue_(std::move(queue)), group_(std::move(group)) {
        add_broker(std::move(client));
    }
    /// Adds another broker of the same database. Each knows only its own deliveries.
    void add_broker(ctl::Client client) { brokers_.push_back({std::move(client)}); }

    /// Sets the start of the recording: `since`, or else now. It includes the backlog of that time.
    /// @return whether the queue exists
    bool start(std::optional<WallTime> since);
    /// Reads the messages that were stored since the last call.
    /// @return false, having read none, if they would exceed the limits of a recording
    bool read();
    /// Adds the queue's description to the messages that were read.
    Recording finish();

    /// Describes what finish() had to leave out or change.
    const std::vector<std::string>& warnings() const noexcept { return warnings_; }

private:
    struct Partition {
        Uuid id;
        std::int64_t next = 0, end = 0; ///< the offsets that remain to be read
    };
    using Entry = std::unordered_map<std::string, Partition>::value_type;
    struct Read {
        Entry* entry;
        std::int64_t offset;
    };

    struct Broker {
        ctl::Client client;
        std::int64_t next = 0; ///< in its delivery log
    };

    json::Document call(const std::string& method, const std::string& path, const ctl::Query& query,
                        const std::string& body = {});
    bool list_changes();
    json::Document fetch(std::span<const Read> reads, std::int64_t bytes_each);
    void skip_older(std::span<Entry* const> entries, WallTime since);
    void add_records(Entry& entry, json::Value result);

    // These are in recorder_queue.cpp.
    std::string queue_path() const;
    std::string_view group_parameter() const;
    void read_groups();
    void read_depth();
    void read_logs();
    void read_options();
    void read_limits();
    void read_workflows();
    void read_workers();
    /// Turns a failure into a warning, because the messages are worth keeping without the rest.
    void try_to_read(const std::string& what, void (Recorder::*read)());
    void warn(const std::string& text);

    std::vector<Broker> brokers_;
    const std::string queue_;
    std::string group_;         ///< empty until the queue has one
    std::string changed_since_; ///< empty before the first listing
    std::unordered_map<std::string, Partition> partitions_;
    std::vector<Entry*> unread_; ///< each has `next` below `end`
    Recording recording_;        ///< without messages until finish()
    Observations seen_;
    std::int64_t messages_ = 0, active_partitions_ = 0, removed_ = 0, oversized_ = 0;
    std::vector<std::string> warnings_;
};

} // namespace queen::bench::replay
