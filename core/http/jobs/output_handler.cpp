// The logs and values of tracked jobs.
#include "http/jobs/job_reader.hpp"
#include "http/jobs/output_reader.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"

#include <set>

namespace queen::http {
namespace {

using broker::OutputBatch;
using broker::OutputPage;
using broker::OutputRead;

/// @param stored absent for a start or a gap
void write_output_entry(json::Writer& out, const OutputBatch& batch, bool is_log,
                        std::int64_t offset, BodyValue stored) {
    out.begin_object().key("offset").integer(offset).key("attempt").integer(batch.attempt);
    out.key(is_log ? "worker" : "step");
    batch.source.empty() ? out.null() : out.string(batch.source);
    if (is_log) {
        for (const auto& member : stored) {
            out.key(member.name).raw(member.value.bytes());
        }
    } else {
        out.key("run").integer(batch.run);
        out.key("kind").string(stored.exists() ? "value" : batch.is_gap ? "gap" : "start");
        out.key("value").raw(stored.exists() ? stored.bytes() : "null");
    }
    out.end_object();
}

/// Writes the members of a page's object.
void write_output_page(json::Writer& out, const OutputRead& read, const OutputPage& page) {
    const std::int64_t after = read.positions.at(page.index).after;
    out.key(read.is_log ? "lines" : "entries").begin_array();
    for (const OutputBatch& batch : page.batches) {
        if (!batch.json) {
            write_output_entry(out, batch, read.is_log, batch.first, {});
            continue;
        }
        const BodyValue entries = BodyValue::parse(*batch.json).value();
        for (const auto& entry : entries) {
            const std::int64_t offset = batch.first + static_cast<std::int64_t>(entry.index);
            if (offset > after) {
                write_output_entry(out, batch, read.is_log, offset, entry.value);
            }
        }
    }
    out.end_array().key("more").boolean(page.has_more).key("ended").boolean(page.has_ended);
}

Task<Result<std::vector<OutputPage>>> wait_for_output(Call& call, const OutputRead& read) {
    const std::stop_source gone;
    if (read.wait.count() > 0) {
        call.exchange().watch([gone] { gone.request_stop(); });
    }
    return broker::read_output(call.engine(), call.tenant(), read, gone.get_token());
}

Response read_output_of_job(Call& call, bool is_log) {
    QUEEN_TRY(const auto job, relayed_job_in_path(call));
    QUEEN_TRY(const auto after, read_output_offset(call.query()));
    QUEEN_TRY(const auto wait, call.query().boolean("wait"));
    QUEEN_TRY(const auto timeout,
              read_number(call.query(), "timeout", 30'000, 0, kMaxOutputWaitMs));
    OutputRead read{is_log, {}, std::chrono::milliseconds(wait == true ? timeout : 0)};
    read.positions.push_back({std::string(job.queue), std::string(job.id), after});
    QUEEN_TRY(auto pages, wait_for_output(call, read));
    const OutputPage& page = pages.empty() ? pages.emplace_back() : pages.front();
    if (page.error) {
        co_return fail(*page.error);
    }
    std::string body;
    json::Writer out(body);
    write_output_page(out.begin_object(), read, page);
    out.end_object();
    co_return json_reply(std::move(body));
}

Response get_job_output(Call& call) {
    return read_output_of_job(call, false);
}

Response get_job_log(Call& call) {
    return read_output_of_job(call, true);
}

Response post_output_read(Call& call) {
    QUEEN_TRY(const auto read, bad_body(read_output_positions(call.request().body)));
    QUEEN_CHECK(check_queues(call, read.positions, &broker::OutputPosition::queue));
    call.set_repeatable(true);
    QUEEN_TRY(const auto pages, wait_for_output(call, read));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("results").begin_array();
    for (const OutputPage& page : pages) {
        out.begin_object().key("index").integer(static_cast<std::int64_t>(page.index));
        if (page.error) {
            const ErrorRule rule = rule_for(page.error->code);
            out.key("status").integer(rule.status).key("code").string(rule.code);
            out.key("error").string(page.error->message);
        } else {
            write_output_page(out, read, page);
        }
        out.end_object();
    }
    out.end_array().end_object();
    co_return json_reply(std::move(body));
}

Response post_output(Call& call) {
    QUEEN_TRY(auto writes, bad_body(read_output_writes(call.request().body)));
    std::set<Uuid> checked;
    for (const broker::OutputWrite& write : writes) {
        if (call.queues().limited() && checked.insert(write.partition_id).second) {
            QUEEN_CHECK(check_partition(call, write.partition_id));
        }
    }
    QUEEN_TRY(const auto unstored,
              broker::write_output(call.engine(), call.tenant(), std::move(writes)));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("unstored").begin_array();
    for (const auto& [n, status, error] : unstored) {
        out.begin_object().key("index").integer(static_cast<std::int64_t>(n - 1));
        out.key("status").string(status);
        if (error) {
            out.key("error").string(*error);
        }
        out.end_object();
    }
    out.end_array().end_object();
    co_return json_reply(std::move(body));
}

constexpr Route kOutputRoutes[] = {
    {"POST", "/api/v1/output", Level::consume, post_output},
    {"POST", "/api/v1/output/read", Level::follow, post_output_read},
    {"GET", "/api/v1/jobs/:queue/:jobId/output", Level::follow, get_job_output},
    {"GET", "/api/v1/jobs/:queue/:jobId/log", Level::follow, get_job_log},
};

} // namespace

std::span<const Route> output_routes() {
    return kOutputRoutes;
}

} // namespace queen::http
