#include "http/jobs/output_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "http/ack/ack_fields.hpp"
#include "http/jobs/job_reader.hpp"
#include "http/parsing/body_object.hpp"
#include "model/names.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using broker::OutputWrite;

constexpr std::size_t kMaxOutputItems = 1'000; ///< and entries of one item
constexpr std::size_t kMaxLineBytes = std::size_t{8} << 10;
constexpr std::size_t kMaxOutputValueBytes = std::size_t{64} << 10;
constexpr std::size_t kMaxOutputItemBytes = std::size_t{1} << 20;
constexpr std::size_t kMaxOutputBodyBytes = std::size_t{4} << 20;
constexpr std::int64_t kMaxExactNumber = std::int64_t{1} << 53;
constexpr std::int64_t kLatestLineMs = 9'000'000'000'000; ///< the clock ends soon after it

/// An absent field is 0.
std::int64_t read_whole(BodyObject& fields, std::string_view name, std::int64_t least,
                        std::int64_t most) {
    const std::int64_t number = fields[name].given() ? fields[name].integer().value_or(-1) : 0;
    if (number < least || number > most) {
        fields.reject(formatted("{} must be a whole number from {} to {}", name, least, most));
    }
    return std::clamp(number, least, most);
}

/// Writes a line in its stored form, which a response only adds to.
Result<void> copy_line(BodyValue line, json::Writer& out) {
    BodyObject fields(line, {"at", "level", "step", "text", "event", "durationMs"});
    const std::string level = fields["level"].given() ? fields.string("level") : "info";
    if (level != "debug" && level != "info" && level != "warning" && level != "error") {
        fields.reject("level must be debug, info, warning or error");
    }
    const std::chrono::milliseconds at(read_whole(fields, "at", 0, kLatestLineMs));
    out.begin_object().key("at");
    out.string(format_micros(fields["at"].given() ? WallTime(at) : SystemClock::wall()));
    out.key("level").string(level).key("step");
    fields["step"].given() ? out.string(as_label(fields.string("step"))) : out.null();
    out.key("text").string(cut_between_characters(fields.string("text"), kMaxLineBytes));
    if (fields["event"].given()) {
        out.key("event").string(as_label(fields.string("event")));
    }
    if (fields["durationMs"].given()) {
        out.key("durationMs").integer(read_whole(fields, "durationMs", 0, kMaxExactNumber));
    }
    out.end_object();
    return fields.finish();
}

void read_log_lines(BodyObject& fields, OutputWrite& write) {
    json::Writer out(write.json);
    out.begin_array();
    fields.each("lines", kMaxOutputItems, [&](BodyValue line) {
        ++write.entries;
        return copy_line(line, out);
    });
    out.end_array();
    write.bytes = static_cast<std::int32_t>(write.json.size());
}

void read_output_values(BodyObject& fields, OutputWrite& write) {
    if (fields["step"].given()) {
        write.source = fields.string("step");
        fields.check(check_name("step", write.source));
    }
    write.restarts = fields.boolean("restart", false);
    json::Writer out(write.json);
    out.begin_array();
    fields.each("values", kMaxOutputItems, [&](BodyValue value) -> Result<void> {
        if (value.bytes().size() > kMaxOutputValueBytes) {
            return fail(Errc::invalid_argument, "a value must not exceed 64 KiB");
        }
        ++write.entries;
        write.bytes += static_cast<std::int32_t>(value.bytes().size());
        out.raw(value.bytes());
        return {};
    });
    out.end_array();
}

Result<OutputWrite> read_output_write(BodyValue item, std::string_view worker) {
    if (item.bytes().size() > kMaxOutputItemBytes) {
        return fail(Errc::too_large, "an item must not exceed 1 MiB");
    }
    BodyObject fields(
        item, {"partitionId", "offset", "leaseId", "seq", "lines", "values", "step", "restart"});
    OutputWrite write{.partition_id = fields.uuid("partitionId"),
                      .offset = read_ack_offset(fields).value_or(Offset{-1}),
                      .lease = read_lease_id(fields.required("leaseId")),
                      .seq = read_whole(fields, "seq", 1, kMaxExactNumber),
                      .is_log = fields["lines"].given()};
    if (!fields["offset"].given() || write.is_log == fields["values"].given()) {
        fields.reject("an item needs an offset, and either lines or values");
    } else if (write.is_log) {
        write.source = worker;
        read_log_lines(fields, write);
    } else {
        read_output_values(fields, write);
    }
    return fields.finish(std::move(write));
}

Result<BodyValue> parse_output_body(std::string_view body) {
    return body.size() > kMaxOutputBodyBytes
               ? fail(Errc::too_large, "the body must not exceed 4 MiB")
               : BodyValue::parse(body);
}

} // namespace

Result<std::vector<OutputWrite>> read_output_writes(std::string_view body) {
    BodyObject root(parse_output_body(body), {"worker", "items"});
    const std::string worker = as_label(root.string("worker"));
    std::vector<OutputWrite> writes;
    if (!root["items"].given()) {
        root.reject("items is required");
    }
    root.each("items", kMaxOutputItems, [&](BodyValue item) {
        return read_output_write(item, worker).transform([&](OutputWrite write) {
            writes.push_back(std::move(write));
        });
    });
    return root.finish(std::move(writes));
}

Result<broker::OutputRead> read_output_positions(std::string_view body) {
    BodyObject root(parse_output_body(body), {"jobs", "timeoutMs"});
    broker::OutputRead read;
    read.wait = std::chrono::milliseconds(read_whole(root, "timeoutMs", 0, kMaxOutputWaitMs));
    root.each("jobs", kMaxOutputItems, [&](BodyValue job) {
        BodyObject fields(job, {"queue", "jobId", "after"});
        read.positions.push_back({fields.required("queue"), fields.required("jobId"),
                                  read_whole(fields, "after", 0, kMaxExactNumber)});
        fields.check(check_name("queue", read.positions.back().queue));
        fields.check(check_name("jobId", read.positions.back().job_id));
        return fields.finish();
    });
    if (read.positions.empty()) {
        root.reject("jobs must not be empty");
    }
    return root.finish(std::move(read));
}

Result<std::int64_t> read_output_offset(const Query& query) {
    return query.text("after").and_then([](const auto& text) -> Result<std::int64_t> {
        const auto offset = BodyValue::parse(text.value_or("0")).value_or(BodyValue()).integer();
        if (!offset || *offset < 0) {
            return fail(Errc::invalid_argument, "after must be a whole number, 0 or more");
        }
        return *offset;
    });
}

} // namespace queen::http
