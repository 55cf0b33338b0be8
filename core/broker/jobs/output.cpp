#include "broker/jobs/output.hpp"

#include "base/await.hpp"
#include "broker/jobs/stored_value.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <utility>

namespace queen::broker {
namespace {

using namespace store;

// A waiting read polls, because any broker may append. The pause grows with the wait, and with the
// work of one poll.
constexpr std::chrono::milliseconds kFirstOutputPause{25}, kLongestOutputPause{200};
constexpr std::chrono::microseconds kPausePerPosition{300};

struct OutputArgument {
    Uuid partition_id;
    Offset offset;
    Text lease;
    std::int64_t seq;
    bool is_log;
    Text source;
    bool restarts;
    std::int32_t entries, bytes;
    Bytea value;
    bool encrypted;
    QUEEN_SQL_ROW(output_write, partition_id, offset, lease, seq, is_log, source, restarts, entries,
                  bytes, value, encrypted)
};
struct OutputRow {
    std::size_t n;                    ///< of the position, from 1
    std::optional<std::string> state; ///< ends a page, in place of a batch
    OutputBatch batch;
    bool encrypted;
};

const Query<std::vector<UnstoredOutput>(Tenant, std::vector<OutputArgument>)> kWriteOutput{
    "write_output",
    "select w.n, w.status, w.error from queen.write_output_v1($1, $2) w" QUEEN_REPLICATED,
    {.lane = Lane::ack, .growth = Growth::dead_letters}};
const Query<std::vector<OutputRow>(Tenant, bool is_log, std::vector<OutputPosition>)> kReadOutput{
    "read_output",
    "select * from queen.read_output_v1($1, $2, $3)",
    {.lane = Lane::pop, .repeat = Repeat::once}};

std::vector<OutputPage> to_output_pages(Engine& engine, std::string_view tenant,
                                        const OutputRead& read, std::vector<OutputRow> rows) {
    std::vector<OutputPage> pages;
    OutputPage page;
    for (OutputRow& row : rows) {
        page.index = row.n - 1;
        if (row.state) {
            page.has_more = row.state == "more";
            page.has_ended = row.state == "ended";
            if (row.state == "unknown") {
                page.error = no_such_job().error();
            }
            pages.push_back(std::exchange(page, {}));
            continue;
        }
        if (auto& stored = page.batches.emplace_back(std::move(row.batch)).json) {
            const OutputPosition& position = read.positions.at(page.index);
            const JobName job{tenant, position.queue, position.job_id};
            if (const auto clear = decrypt_value(engine, job, *stored, row.encrypted); !clear) {
                page.error = clear.error();
            }
        }
    }
    return pages;
}

} // namespace

Task<Result<std::vector<UnstoredOutput>>> write_output(Engine& engine, std::string_view tenant,
                                                       std::vector<OutputWrite> writes) {
    const Cipher* cipher = engine.encryption.cipher();
    std::vector<OutputArgument> arguments;
    arguments.reserve(writes.size());
    for (OutputWrite& write : writes) {
        if (cipher != nullptr) { // as for a step
            write.json = cipher->seal(write.json);
        }
        arguments.push_back({write.partition_id, write.offset, write.lease, write.seq, write.is_log,
                             write.source, write.restarts, write.entries, write.bytes, write.json,
                             cipher != nullptr});
    }
    co_return co_await engine.database.run(kWriteOutput(tenant, arguments).owned_by(tenant));
}

Task<Result<std::vector<OutputPage>>> read_output(Engine& engine, std::string_view tenant,
                                                  const OutputRead& read, std::stop_token stop) {
    const SteadyTime start = engine.clock.now();
    const SteadyTime end = start + read.wait;
    for (bool waits = true;;) {
        QUEEN_TRY(
            auto rows,
            engine.database.run(kReadOutput(tenant, read.is_log, read.positions).owned_by(tenant)));
        const SteadyTime now = engine.clock.now();
        if (!rows.empty() || !waits || now >= end || engine.stopping.stop_requested()) {
            co_return to_output_pages(engine, tenant, read, std::move(rows));
        }
        const Nanoseconds pause = std::max<Nanoseconds>(
            std::clamp<Nanoseconds>((now - start) / 4, kFirstOutputPause, kLongestOutputPause),
            kPausePerPosition * std::ssize(read.positions));
        waits =
            co_await sleep_until(engine.ticker, engine.workers, std::min(now + pause, end), stop);
    }
}

} // namespace queen::broker
