#include "http/fetch/fetch_reader.hpp"

#include "base/text/text.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/request_names.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <limits>

namespace queen::http {
namespace {

using broker::ChangedEntry;
using broker::FetchEntry;
using broker::NamedPartition;

// The limits of the Queen MQ API.
constexpr std::size_t kMaxEntries = 1'024;
constexpr std::size_t kMaxPositions = 65'536;
constexpr std::int64_t kDefaultBytes = std::int64_t{1} << 20;
constexpr std::int64_t kMaxBytes = std::int64_t{8} << 20;
constexpr std::int64_t kMaxWaitMs = 30'000;
constexpr std::int64_t kMaxFetchPage = 1'000;

/// Partitions in all pages of one response, which keeps it to a few megabytes.
constexpr std::size_t kMaxListed = 50'000;

/// The member is required if there is no fallback.
std::int64_t read_count(BodyObject& object, std::string_view name,
                        std::optional<std::int64_t> fallback = {}) {
    const auto value = object[name].given() ? parse_int(object[name].bytes()) : fallback;
    if (!value || *value < 0) {
        object.reject(std::string(name) + " must be a whole number, 0 or more");
    }
    return value.value_or(0);
}

template <class Entry>
std::vector<Entry> read_entries(BodyObject& body, std::size_t max_entries,
                                Result<Entry> (*read)(BodyValue)) {
    if (!body["entries"].given()) {
        body.reject("entries is required");
    }
    std::vector<Entry> entries;
    // The API returns 400 for too many entries, whereas the limit of each() means 413.
    body.each("entries", std::numeric_limits<std::size_t>::max(), [&](BodyValue element) {
        if (entries.size() == max_entries) {
            body.reject("too many entries: the limit is " + std::to_string(max_entries));
        }
        return read(element).transform([&](Entry entry) { entries.push_back(std::move(entry)); });
    });
    return entries;
}

NamedPartition read_names(BodyObject& object) {
    return {object.check(read_queue(object.required("queue"))),
            object.check(read_partition(object.string("partition")))};
}

Result<NamedPartition> read_position_entry(BodyValue value) {
    BodyObject object(value, {"queue", "partition"});
    return object.finish(read_names(object));
}

Result<FetchEntry> read_fetch_entry(BodyValue value) {
    BodyObject object(value, {"queue", "partition", "offset", "maxBytes"});
    return object.finish(FetchEntry{
        read_names(object), read_count(object, "offset"),
        std::clamp<std::int64_t>(read_count(object, "maxBytes", kDefaultBytes), 1, kMaxBytes)});
}

Result<ChangedEntry> read_changed_entry(BodyValue value) {
    BodyObject object(value, {"queue", "since", "after", "limit"});
    ChangedEntry entry;
    entry.queue = object.check(read_queue(object.required("queue")));
    if (const auto since = parse_time(object.string("since"))) {
        entry.since = *since;
    } else if (object["since"].given()) {
        object.reject("since must be a timestamp such as 2026-01-31T12:00:00Z");
    }
    if (const auto after = from_hex(object.string("after")); after && read_label("after", *after)) {
        entry.after = *after;
    } else {
        entry.bad_cursor = true;
    }
    entry.limit = static_cast<std::int32_t>(
        std::clamp<std::int64_t>(read_count(object, "limit", kMaxFetchPage), 1, kMaxFetchPage));
    return object.finish(std::move(entry));
}

} // namespace

Result<broker::FetchRequest> read_fetch(std::string_view text) {
    BodyObject body(text, {"entries", "maxWaitMs", "minBytes"});
    broker::FetchRequest request;
    request.entries = read_entries(body, kMaxEntries, read_fetch_entry);
    request.max_wait =
        std::chrono::milliseconds(std::min(read_count(body, "maxWaitMs", 0), kMaxWaitMs));
    request.min_bytes =
        std::min(read_count(body, "minBytes", 1), kDefaultBytes); // held while parked
    return body.finish(std::move(request));
}

Result<std::vector<ChangedEntry>> read_changed(std::string_view text) {
    BodyObject body(text, {"entries"});
    auto entries = read_entries(body, kMaxEntries, read_changed_entry);
    for (ChangedEntry& entry : entries) {
        entry.limit = std::min(entry.limit, static_cast<std::int32_t>(kMaxListed / entries.size()));
    }
    return body.finish(std::move(entries));
}

Result<PositionsRequest> read_positions(std::string_view text) {
    BodyObject body(text, {"consumerGroup", "entries"});
    PositionsRequest request;
    request.group = body.check(read_group(body.required("consumerGroup")));
    if (body["entries"].given()) {
        request.entries = read_entries(body, kMaxPositions, read_position_entry);
    }
    return body.finish(std::move(request));
}

} // namespace queen::http
