#include "http/workflows/steps_writer.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using broker::StepRecord;

void write_optional(json::Writer& out, std::string_view key,
                    const std::optional<std::string>& text) {
    text ? out.key(key).string(*text) : out.key(key).null();
}

void write_optional(json::Writer& out, std::string_view key, std::optional<std::int64_t> number) {
    number ? out.key(key).integer(*number) : out.key(key).null();
}

void write_step_time(json::Writer& out, std::string_view key, std::optional<WallTime> time) {
    constexpr std::size_t kUpToMilliseconds = 23;
    time ? out.key(key).string(format_micros(*time).substr(0, kUpToMilliseconds) + 'Z')
         : out.key(key).null();
}

void write_step_names(json::Writer& out, std::string_view key, std::span<const std::string> names) {
    out.key(key).begin_array();
    for (const std::string& name : names) {
        out.string(name);
    }
    out.end_array();
}

/// Writes the value, and the facts without which a handler would read it differently.
void write_step_value(json::Writer& out, const StepRecord& record) {
    out.key("value").raw(record.value);
    if (record.types) {
        out.key("types").raw(*record.types);
    }
    if (record.owned) {
        out.key("owned").boolean(true);
    }
    if (record.requires_all) {
        out.key("requiresAll").boolean(true);
    }
}

void write_record(json::Writer& out, const StepRecord& record, bool details) {
    out.begin_object().key("name").string(record.name);
    out.key("kind").string(record.is_signal() ? "signal" : record.kind);
    write_step_time(out, "at", record.at);
    write_step_value(out, record);
    if (details) {
        write_optional(out, "parent", record.parent);
        write_optional(out, "attempts", record.attempts);
        write_step_time(out, "startedAt", record.started_at);
        out.key("bytes").integer(record.bytes);
    }
    if (details && record.is_entry()) {
        write_optional(out, "seq", record.seq);
        write_optional(out, record.kind == "message" ? "topic" : "signal", record.signal);
    } else if (details) {
        write_step_time(out, "deadline", record.deadline);
        out.key("remainingMs").integer(record.remaining_ms);
        write_step_names(out, record.kind == "receive" ? "topics" : "signals", record.signals);
    }
    out.end_object();
}

template <class Selects>
void write_records(json::Writer& out, std::string_view key, std::span<const StepRecord> records,
                   Selects selects, bool details = true) {
    out.key(key).begin_array();
    for (const StepRecord& record : records) {
        if (std::invoke(selects, record)) {
            write_record(out, record, details);
        }
    }
    out.end_array();
}

void write_saga_facts(json::Writer& out, const broker::JobSteps& steps) {
    out.key("holderCancelled").boolean(steps.saga.holder_cancelled);
    out.key("restarts").integer(steps.saga.restarts).key("forgotten").raw(steps.saga.forgotten);
    if (steps.output.has_log || steps.output.saved_bytes > 0) {
        out.key("hasLog").boolean(steps.output.has_log);
        out.key("outputBytes").integer(steps.output.saved_bytes);
    }
    write_step_names(out, "uncertain", steps.saga.uncertain);
    write_step_names(out, "timedOut", steps.saga.timed_out);
}

void write_unread(json::Writer& out, const broker::JobSteps& steps) {
    out.key("messages").begin_array();
    for (const StepRecord& record : steps.records) {
        if (record.is_unread()) {
            out.begin_object().key("id").string(record.name);
            write_optional(out, "topic", record.signal);
            write_step_time(out, "at", record.at);
            out.key("value").raw(record.value).end_object();
        }
    }
    out.end_array();
}

void write_child(json::Writer& out, const broker::Child& child, const auth::QueueLimit& allowed) {
    const bool shown = child.queue ? allowed.allows(*child.queue) : !allowed.limited();
    out.begin_object().key("index").integer(child.index).key("jobId").string(child.job_id);
    write_optional(out, "queue", child.queue);
    write_optional(out, "outcome", child.outcome);
    write_optional(out, "state", child.state);
    write_optional(out, "error", shown ? child.error : std::nullopt);
    if (shown && child.result) {
        out.key("result").raw(*child.result);
    }
    out.end_object();
}

template <class WriteMessages>
std::string render_listing(const broker::JobSteps& steps,
                           const std::map<std::string, broker::Child>& only_children,
                           const auth::QueueLimit& allowed, WriteMessages write_messages) {
    constexpr std::size_t kRecordOverhead = 1'024;
    std::size_t size = kRecordOverhead;
    for (const StepRecord& record : steps.records) {
        size += record.value.size() + kRecordOverhead;
    }
    for (const auto& [name, child] : only_children) {
        size += (child.result ? child.result->size() : 0) + kRecordOverhead;
    }
    std::string body;
    body.reserve(size); // growing would need three times as much
    json::Writer out(body);
    write_optional(out.begin_object(), "waitsFor", steps.waits_for);
    out.key("children").begin_array();
    for (const auto& [name, created, finished] : steps.fan_outs) {
        out.begin_object().key("name").string(name).key("created").integer(created);
        out.key("finished").integer(finished);
        if (const auto only = only_children.find(name); only != only_children.end()) {
            write_child(out.key("child"), only->second, allowed);
        }
        out.end_object();
    }
    out.end_array();
    write_saga_facts(out, steps);
    write_messages(out);
    write_optional(out, "failedStep", steps.failed_step);
    write_records(out, "steps", steps.records, &StepRecord::is_entry);
    write_records(out, "pending", steps.records, &StepRecord::is_pending);
    write_records(out, "signals", steps.records, &StepRecord::is_signal, false);
    out.end_object();
    return body;
}

} // namespace

std::string render_step_results(std::span<const broker::StepRequest> requests,
                                std::span<const broker::StepResult> results) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("results").begin_array();
    for (std::size_t i = 0; i < results.size(); ++i) {
        const auto& [status, error, name, records] = results[i];
        if (status == broker::kUndecryptableStep) { // every library stops the attempt on `lost`
            out.begin_object().key("status").string("lost").key("code").string(status);
        } else {
            out.begin_object().key("status").string(status);
        }
        if (error) {
            out.key("error").string(*error);
        }
        if (name) {
            out.key("name").string(*name);
        }
        if (requests[i].kind == "await" || requests[i].may_suspend()) {
            if (status == "saved") {
                write_records(out, "steps", records, &StepRecord::is_entry);
                write_records(out, "pending", records, &StepRecord::is_pending);
            }
        } else if (!records.empty() && records[0].is_entry()) {
            write_optional(out, "seq", records[0].seq);
            if (status == "exists") {
                write_step_value(out.key("kind").string(records[0].kind), records[0]);
            }
        }
        out.end_object();
    }
    out.end_array().end_object();
    return body;
}

std::string render_created_children(const broker::CreatedChildren& created) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("status").string(created.status);
    if (created.error) {
        out.key("error").string(*created.error);
        if (created.error->starts_with("the job id ")) { // see sql/functions/workflows
            out.key("code").string("job_id_in_use");
        }
    } else if (created.status == "saved") {
        out.key("created").integer(created.created);
    }
    out.end_object();
    return body;
}

std::string render_steps(const broker::JobSteps& steps) {
    return render_listing(steps, {}, {}, [&](json::Writer& out) { write_unread(out, steps); });
}

std::string render_replay(const broker::ReplayListing& replay, const auth::QueueLimit& allowed) {
    return render_listing(replay.steps, replay.only_children, allowed, [&](json::Writer& out) {
        out.key("unread").raw(replay.steps.saga.unread);
    });
}

std::string render_children(std::span<const broker::Child> children, std::size_t limit,
                            const auth::QueueLimit& allowed) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("next");
    children.size() > limit ? out.integer(children[limit - 1].index) : out.null();
    out.key("children").begin_array();
    for (const broker::Child& child : children.first(std::min(limit, children.size()))) {
        write_child(out, child, allowed);
    }
    out.end_array().end_object();
    return body;
}

} // namespace queen::http
