#include "replay/recorder.hpp"

#include "base/estimate.hpp"
#include "base/text/text.hpp"
#include "cli/json_text.hpp"
#include "cli/text_table.hpp"
#include "pause.hpp"

#include <algorithm>

namespace queen::bench::replay {
namespace {

using namespace std::chrono_literals;

// Together, these keep a response to a few megabytes. They are guesses.
constexpr std::size_t kPartitionsPerFetch = 128;
constexpr std::int64_t kBytesPerFetch = 4 << 20;
constexpr int kAttempts = 5;

std::int64_t integer(json::Value value) {
    if (const auto number = value.integer()) {
        return *number;
    }
    throw std::runtime_error("the broker's response lacks an offset");
}

WallTime time_of(json::Value record) {
    if (const auto time = parse_time(record["ts"].string())) {
        return *time;
    }
    throw std::runtime_error("the broker's response lacks a timestamp");
}

} // namespace

json::Document Recorder::call(const std::string& method, const std::string& path,
                              const ctl::Query& query, const std::string& body) {
    auto response = brokers_.front().client.call(method, path, query, body);
    // A recording that has begun outlasts a short outage.
    const auto temporary = [&] {
        return response ? response->status == 429 || response->status == 503
                        : !changed_since_.empty();
    };
    for (int attempt = 1; attempt < kAttempts && temporary(); ++attempt) {
        pause(1s);
        response = brokers_.front().client.call(method, path, query, body);
    }
    if (!response || response->status != 200) {
        throw std::runtime_error(response ? ctl::refusal(*response) : response.error().message);
    }
    auto document = json::Document::parse(response->body);
    if (!document) {
        throw std::runtime_error("the response is not JSON; check that the URL points to a broker");
    }
    return std::move(*document);
}

/// Updates the end of each partition that was written since the last call.
/// @return whether the queue exists
bool Recorder::list_changes() {
    std::string safe_time, after;
    bool exists = true;
    do {
        std::string body = R"({"entries":[{"queue":)" + json::quoted(queue_);
        body += changed_since_.empty() ? "" : R"(,"since":)" + json::quoted(changed_since_);
        body += after.empty() ? "" : R"(,"after":)" + json::quoted(after);
        const auto response = call("POST", "/api/v1/partitions/changed", {}, body + "}]}");
        if (safe_time.empty()) {
            safe_time = response.root()["safeTime"].string();
        }
        const json::Value page = response.root()["entries"].at(0);
        exists = page["partitions"].is(json::Kind::array);
        for (std::size_t i = 0; i < page["partitions"].size(); ++i) {
            const json::Value listed = page["partitions"].at(i);
            Entry& entry = *partitions_.try_emplace(std::string(listed["name"].string())).first;
            Partition& partition = entry.second;
            if (const Uuid id = parse_uuid(listed["id"].string()).value_or(Uuid());
                partition.id != id) {
                seen_.partitions[entry.first].id = partition.id = id;
                partition.next = changed_since_.empty() ? integer(listed["logStart"]) : 0;
            }
            partition.end = integer(listed["lastOffset"]) + 1;
            unread_.push_back(&entry);
        }
        after = page["next"].string();
    } while (!after.empty());
    changed_since_ = safe_time;

    std::ranges::sort(unread_);
    unread_.erase(std::unique(unread_.begin(), unread_.end()), unread_.end());
    std::erase_if(unread_, [](Entry* entry) { return entry->second.next >= entry->second.end; });
    return exists;
}

json::Document Recorder::fetch(std::span<const Read> reads, std::int64_t bytes_each) {
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("entries").begin_array();
    for (const Read& read : reads) {
        writer.begin_object()
            .key("queue")
            .string(queue_)
            .key("partition")
            .string(read.entry->first);
        writer.key("offset").integer(read.offset).key("maxBytes").integer(bytes_each).end_object();
    }
    writer.end_array().end_object();
    return call("POST", "/api/v1/fetch", {}, body);
}

bool Recorder::start(std::optional<WallTime> since) {
    seen_.opened = since.value_or(SystemClock::wall());
    const bool exists = list_changes();
    if (since) {
        for (std::size_t first = 0; first < unread_.size(); first += kPartitionsPerFetch) {
            const std::size_t size = std::min(kPartitionsPerFetch, unread_.size() - first);
            skip_older(std::span(unread_).subspan(first, size), *since);
        }
    } else {
        for (Entry* entry : unread_) {
            entry->second.next = entry->second.end;
        }
    }
    try_to_read("groups", &Recorder::read_groups);
    if (exists && !group_.empty()) {
        try_to_read("backlog", &Recorder::read_depth);
    }
    for (Entry* entry : unread_) {
        Partition& partition = entry->second;
        partition.next = std::clamp<std::int64_t>(
            partition.end - seen_.partitions[entry->first].pending, 0, partition.next);
    }
    return exists;
}

/// Searches for each partition's first message at or after `since`. The search starts at the end
/// of the log and takes growing steps, so a partition without such messages costs one read.
void Recorder::skip_older(std::span<Entry* const> entries, WallTime since) {
    std::unordered_map<Entry*, std::int64_t> recent_from; ///< no message from here on is older
    for (Entry* entry : entries) {
        recent_from[entry] = entry->second.end;
    }
    for (std::int64_t step = 1;; step = std::min(16 * step, kMaxMessages)) {
        std::vector<Read> reads;
        for (const auto& [entry, high] : recent_from) {
            if (const std::int64_t low = entry->second.next; low < high) {
                reads.push_back({entry, std::max(low + (high - low) / 2, high - step)});
            }
        }
        if (reads.empty()) {
            return;
        }
        const auto response = fetch(reads, 1);
        for (std::size_t i = 0; i < reads.size(); ++i) {
            const json::Value result = response.root()["entries"].at(i);
            const bool failed = !result["error"].is(json::Kind::missing);
            if (result["records"].size() == 0 && !failed && !result["skipped"].integer()) {
                continue; // the response was full
            }
            if (result["records"].size() > 0 && time_of(result["records"].at(0)) >= since) {
                recent_from[reads[i].entry] = reads[i].offset;
            } else {
                reads[i].entry->second.next = reads[i].offset + 1;
            }
        }
    }
}

bool Recorder::read() {
    list_changes();
    std::int64_t messages = messages_;
    std::int64_t partitions = active_partitions_;
    for (const Entry* entry : unread_) {
        messages += entry->second.end - entry->second.next;
        partitions += seen_.partitions[entry->first].messages.empty() ? 1 : 0;
    }
    if (messages > kMaxMessages || partitions > kMaxPartitions ||
        std::ssize(seen_.events) > 2 * kMaxRuns) {
        return false;
    }
    if (group_.empty()) {
        try_to_read("groups", &Recorder::read_groups);
    }
    read_logs();
    while (!unread_.empty()) {
        std::vector<Read> reads;
        for (; !unread_.empty() && reads.size() < kPartitionsPerFetch; unread_.pop_back()) {
            reads.push_back({unread_.back(), unread_.back()->second.next});
        }
        const auto response = fetch(reads, kBytesPerFetch / std::ssize(reads));
        for (std::size_t i = 0; i < reads.size(); ++i) {
            Entry& entry = *reads[i].entry;
            add_records(entry, response.root()["entries"].at(i));
            if (entry.second.next < entry.second.end) {
                unread_.push_back(&entry);
            }
        }
    }
    return true;
}

void Recorder::add_records(Entry& entry, json::Value result) {
    auto& [name, partition] = entry;
    const json::Value records = result["records"];
    for (std::size_t i = 0; i < records.size() && partition.next < partition.end; ++i) {
        const json::Value record = records.at(i);
        auto& messages = seen_.partitions[name].messages;
        active_partitions_ += messages.empty() ? 1 : 0;
        ++messages_;
        const std::int64_t bytes = std::ssize(ctl::to_json(record["payload"]));
        oversized_ += bytes > kMaxMessageBytes ? 1 : 0;
        messages[{partition.id, integer(record["offset"])}] = {
            time_of(record),
            static_cast<std::uint32_t>(std::clamp<std::int64_t>(bytes, 1, kMaxMessageBytes)),
            static_cast<std::uint8_t>(record["priority"].integer().value_or(0))};
        partition.next = integer(record["offset"]) + 1;
    }
    if (const std::int64_t skipped = result["skipped"].integer().value_or(0); skipped > 0) {
        removed_ += skipped;
        partition.next = std::min(integer(result["nextOffset"]), partition.end);
    }
    const bool failed = !result["error"].is(json::Kind::missing);
    const bool at_end = records.size() == 0 && integer(result["highWatermark"]) <= partition.next;
    if ((failed || at_end) && partition.next < partition.end) {
        // After retention, the log continues at its new start. Otherwise the rest is gone.
        const std::int64_t start = integer(result["logStartOffset"]);
        const std::int64_t resume =
            start > partition.next ? std::min(start, partition.end) : partition.end;
        removed_ += resume - std::exchange(partition.next, resume);
    }
}

Recording Recorder::finish() {
    try_to_read("groups", &Recorder::read_groups);
    try_to_read("backlog", &Recorder::read_depth);
    read_logs();
    seen_.closed = SystemClock::wall();
    try_to_read("options", &Recorder::read_options);
    try_to_read("limits", &Recorder::read_limits);
    try_to_read("jobs", &Recorder::read_workflows);
    try_to_read("workers", &Recorder::read_workers);
    Recording recording = std::move(recording_);
    recording.queue = queue_;
    recording.describes_queue = true;
    add_observations(recording, std::move(seen_));

    const auto warn_of = [&](std::int64_t number, const std::string& what) {
        if (number > 0) {
            warn(what + ": " + format_number(static_cast<double>(number)));
        }
    };
    warn_of(removed_, "messages that were deleted or unreadable before they could be recorded");
    warn_of(oversized_, "messages that were recorded as smaller than they are");
    warn_of(std::ssize(recording.groups) - kMaxGroups, "groups beyond the limit of a recording");
    warn_of(std::ssize(partitions_) - kMaxPartitions,
            "idle partitions beyond the limit of a recording");
    recording.groups.resize(std::min<std::size_t>(recording.groups.size(), kMaxGroups));
    recording.idle_partitions = std::min<std::int64_t>(std::ssize(partitions_), kMaxPartitions) -
                                std::ssize(recording.partitions);
    return recording;
}

} // namespace queen::bench::replay
