// Reads and writes the lines of a recording.
#include "base/estimate.hpp"
#include "base/text/formatted.hpp"
#include "model/job_fields.hpp"
#include "replay/fields.hpp"
#include "replay/queue_description.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <array>
#include <unordered_map>

namespace queen::bench::replay {
namespace {

using json::Kind;
using std::chrono::microseconds;

constexpr std::string_view kFormat = "queen-recording";
/// In the order of DeliveryMode.
constexpr std::array<std::string_view, 3> kDeliveries{"cumulative", "individual", "unordered"};

class Parser {
public:
    void read_line(std::string_view line) {
        if (line.size() > kMaxLineBytes) {
            throw Invalid(formatted("a line may have at most {} MiB", kMaxLineBytes >> 20U));
        }
        const auto document = json::Document::parse(line);
        const bool header = recording_.queue.empty();
        if (!document && (!header || line.contains(kFormat))) {
            throw Invalid("the line is not valid JSON: " + document.error().message);
        }
        if (header) {
            read_header(document ? document->root() : json::Value());
        } else {
            read_arrivals(document->root());
        }
    }

    Recording finish() {
        const std::int64_t found = std::ssize(recording_.arrivals);
        if (declared_ && *declared_ != found) {
            throw Invalid("the header declares " + counted(*declared_, "message") +
                          ", but the file has " + format_number(static_cast<double>(found)) +
                          "; if you edited the file, remove \"messages\" from the header");
        }
        if (found == 0) {
            throw Invalid("the recording has no messages");
        }
        std::ranges::stable_sort(recording_.arrivals, {}, &Arrival::time);
        recording_.opens = std::max(recording_.opens, recording_.arrivals.front().time);
        recording_.closes =
            std::max({recording_.closes, recording_.opens, recording_.arrivals.back().time});
        return std::move(recording_);
    }

private:
    void read_header(json::Value header) {
        if (header["format"].string() != kFormat) {
            throw Invalid("expected a header as `queen-bench record` writes it, on one line: "
                          R"({"format":"queen-recording","version":1,"queue":...})");
        }
        const std::int64_t version = header["version"].integer().value_or(0);
        if (version < 1 || version > 3) {
            throw Invalid("version must be the number 1, 2 or 3; this queen-bench reads no other");
        }
        check_fields(header, "the header",
                     {"format", "version", "queue", "delivery", "groups", "idlePartitions",
                      "messages", "options", "overrides", "weights", "source", "workers", "opens",
                      "closes", "unmodelled"});
        recording_.describes_queue = version == 3;
        read_description(header, recording_);
        recording_.queue = read_name(header["queue"], "queue");
        if (const json::Value delivery = header["delivery"]; !delivery.is(Kind::missing)) {
            const auto found = std::ranges::find(kDeliveries, delivery.string());
            if (found == kDeliveries.end()) {
                throw Invalid("delivery must be cumulative, individual or unordered");
            }
            recording_.delivery = static_cast<DeliveryMode>(found - kDeliveries.begin());
        }
        if (!header["groups"].is(Kind::missing)) {
            read_groups(header["groups"]);
        }
        if (const json::Value idle = header["idlePartitions"]; !idle.is(Kind::missing)) {
            recording_.idle_partitions = read_integer(idle, "idlePartitions", 0, kMaxPartitions);
        }
        if (const json::Value messages = header["messages"]; !messages.is(Kind::missing)) {
            declared_ = read_integer(messages, "messages", 0, kMaxMessages);
        }
    }

    void read_groups(json::Value groups) {
        if (!groups.is(Kind::array) || std::cmp_greater(groups.size(), kMaxGroups)) {
            throw Invalid("groups must be an array of at most " + counted(kMaxGroups, "name"));
        }
        for (std::size_t i = 0; i < groups.size(); ++i) {
            std::string name = read_name(groups.at(i), "group");
            if (std::ranges::contains(recording_.groups, name)) {
                throw Invalid("the group " + settings::shown(name) + " is repeated");
            }
            recording_.groups.push_back(std::move(name));
        }
    }

    void read_arrivals(json::Value line) {
        if (!line.is(Kind::array) || line.size() < 3) {
            throw Invalid(R"(expected [MICROSECONDS, "PARTITION", BYTES, ...])");
        }
        Arrival arrival{read_time(line.at(0), "the time in microseconds"),
                        index_of(read_name(line.at(1), "partition"))};
        const json::Value last = line.at(line.size() - 1);
        const bool detailed = last.is(Kind::object) && line.size() > 3;
        if (detailed) {
            read_details(last, arrival);
        }
        for (std::size_t i = 2; i < line.size() - (detailed ? 1 : 0); ++i) {
            if (std::ssize(recording_.arrivals) == kMaxMessages) {
                throw Invalid("a recording may have at most " + counted(kMaxMessages, "message"));
            }
            const auto bytes = read_integer(line.at(i), "a size in bytes", 1, kMaxMessageBytes);
            if ((runs_ += arrival.runs) > kMaxRuns) {
                throw Invalid("a recording may have at most " + counted(kMaxRuns, "duration"));
            }
            arrival.bytes = static_cast<std::uint32_t>(bytes);
            recording_.arrivals.push_back(arrival);
        }
    }

    void read_details(json::Value details, Arrival& arrival) {
        if (!details["priority"].is(Kind::missing)) {
            arrival.priority = static_cast<std::uint8_t>(
                read_integer(details["priority"], "priority", 0, kMaxPriority));
        }
        if (!recording_.describes_queue) {
            return;
        }
        check_fields(details, "a message", {"priority", "wait", "durations", "retryAfter", "open"});
        arrival.open = read_flag(details["open"], "open");
        if (!details["wait"].is(Kind::missing)) {
            arrival.wait = read_time(details["wait"], "wait");
        }
        const json::Value durations = details["durations"];
        const json::Value delays = details["retryAfter"];
        if ((!durations.is(Kind::array) && !durations.is(Kind::missing)) ||
            delays.size() > durations.size() || delays.size() + 1 < durations.size()) {
            throw Invalid(
                "durations must be an array, and retryAfter must have the delay between each two");
        }
        arrival.first_run = static_cast<std::uint32_t>(recording_.runs.size());
        arrival.runs = static_cast<std::uint32_t>(durations.size());
        for (std::size_t i = 0; i < durations.size(); ++i) {
            Run& run = recording_.runs.emplace_back(Run{read_time(durations.at(i), "a duration")});
            if (i < delays.size()) {
                run.retry_after = read_time(delays.at(i), "retryAfter");
            }
        }
    }

    std::uint32_t index_of(const std::string& partition) {
        const auto [entry, added] =
            indexes_.try_emplace(partition, static_cast<std::uint32_t>(indexes_.size()));
        if (added) {
            recording_.partitions.push_back(partition);
        }
        if (std::ssize(indexes_) + recording_.idle_partitions > kMaxPartitions) {
            throw Invalid("a recording may have at most " + counted(kMaxPartitions, "partition") +
                          ", including the idle ones");
        }
        return entry->second;
    }

    Recording recording_;
    std::int64_t runs_ = 0;                ///< of all messages
    std::optional<std::int64_t> declared_; ///< reveals a truncated file
    std::unordered_map<std::string, std::uint32_t> indexes_;
};

std::string format_header(const Recording& recording) {
    std::string text;
    json::Writer header(text);
    header.begin_object().key("format").string(kFormat);
    header.key("version").integer(recording.describes_queue    ? 3
                                  : recording.has_priorities() ? 2
                                                               : 1);
    header.key("queue").string(recording.queue);
    header.key("delivery").string(kDeliveries.at(static_cast<std::size_t>(recording.delivery)));
    header.key("groups").begin_array();
    for (const std::string& group : recording.groups) {
        header.string(group);
    }
    header.end_array().key("idlePartitions").integer(recording.idle_partitions);
    if (recording.describes_queue) {
        write_description(header, recording);
    }
    header.key("messages").integer(std::ssize(recording.arrivals)).end_object();
    return text + "\n";
}

/// The object that ends a message's line, with its comma; empty if it has none.
std::string format_details(const Recording& recording, const Arrival& arrival) {
    std::string text = ",";
    json::Writer out(text);
    out.begin_object();
    if (arrival.priority > 0) {
        out.key("priority").integer(arrival.priority);
    }
    if (arrival.wait) {
        out.key("wait").integer(arrival.wait->count());
    }
    const auto runs = recording.runs_of(arrival);
    if (!runs.empty()) {
        out.key("durations").begin_array();
        for (const Run& run : runs) {
            out.integer(run.duration / microseconds(1));
        }
        out.end_array();
    }
    if (!runs.empty() && runs.front().retry_after) {
        out.key("retryAfter").begin_array();
        for (const Run& run : runs.first(runs.size() - (recording.finished(arrival) ? 1 : 0))) {
            out.integer(run.retry_after.value() / microseconds(1));
        }
        out.end_array();
    }
    if (arrival.open) {
        out.key("open").boolean(true);
    }
    out.end_object();
    return text == ",{}" ? "" : text;
}

} // namespace

std::string format_recording(const Recording& recording) {
    std::string text = format_header(recording);
    const auto& arrivals = recording.arrivals;
    for (auto next = arrivals.begin(); next != arrivals.end(); text += "]\n") {
        const Arrival& first = *next;
        const std::string details = format_details(recording, first);
        text.append("[").append(std::to_string(first.time.count())).append(",");
        text.append(json::quoted(recording.partitions[first.partition]));
        for (; next != arrivals.end() && next->time == first.time &&
               next->partition == first.partition && format_details(recording, *next) == details;
             ++next) {
            text.append(",").append(std::to_string(next->bytes));
        }
        text.append(details);
    }
    return text;
}

Result<Recording> parse_recording(const std::string& file, std::string_view text) {
    Parser parser;
    std::size_t number = 0;
    try {
        while (!text.empty()) {
            const std::string_view line = text.substr(0, text.find('\n'));
            text.remove_prefix(std::min(line.size() + 1, text.size()));
            ++number;
            if (line.find_first_not_of(" \t") != std::string_view::npos) {
                parser.read_line(line);
            }
        }
        number = 0; // the remaining errors concern the whole file
        return parser.finish();
    } catch (const Invalid& error) {
        return fail(Errc::invalid_argument,
                    file + (number > 0 ? ":" + std::to_string(number) : "") + ": " + error.what());
    }
}

} // namespace queen::bench::replay
