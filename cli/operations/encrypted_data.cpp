#include "cli/operations/encrypted_data.hpp"

#include "base/text/base64.hpp"
#include "base/text/formatted.hpp"
#include "model/segment.hpp"
#include "spool/files.hpp"
#include "spool/record.hpp"

#include <array>
#include <cstddef>
#include <fstream>
#include <iterator>
#include <string>
#include <system_error>

namespace queen::ctl {
namespace {

// The size of a table's sample. Both are guesses at what takes about a second.
constexpr std::size_t kSampleRows = 10'000;
constexpr std::size_t kSampleBytes = std::size_t{32} << 20;
constexpr int kFetchRows = 50; ///< few, because a row can hold megabytes

// Each query returns the kind of a value, its queue, its format (envelope, zstd or segment) and its
// bytes. A queue's current setting says nothing about what it has stored. tests/cli/keys_test.py
// fails if the schema has an encrypted column that is missing here.
constexpr std::array kEncryptedColumns{
    R"sql(select 'messages', (select queue from queen._partition_names(s.partition_id)),
                 'segment', s.blob
          from queen.log_segments s)sql",
    R"sql(select 'dead letters', (select name from queen.queues where id = d.queue_id),
                 'envelope', d.payload
          from queen.log_dlq d where d.encrypted)sql",
    R"sql(select 'timers', t.queue,
                 case when t.payload_zstd then 'zstd' else 'envelope' end, t.payload
          from queen.log_timers t where t.encrypted)sql",
    R"sql(select 'results', (select name from queen.queues where id = j.queue_id),
                 'envelope', j.result
          from queen.jobs j where j.result_encrypted)sql",
    R"sql(select 'cancelled jobs', (select name from queen.queues where id = j.queue_id),
                 case when j.payload_zstd then 'zstd' else 'envelope' end, j.payload
          from queen.jobs j where j.payload_encrypted)sql",
    R"sql(select case when s.kind in ('sent', 'signal', 'unread', 'message') then 'signals'
                      when s.kind in ('failure', 'abandoned', 'attempt') then 'saved failures'
                      when s.kind = 'progress' then 'progress reports' else 'steps' end,
                 (select q.name from queen.jobs j, queen.queues q
                  where j.run_id = s.run_id and q.id = j.queue_id limit 1),
                 'envelope', s.value
          from queen.job_steps s where s.encrypted)sql",
    R"sql(select case when o.is_log then 'job logs' else 'output values' end,
                 (select name from queen.queues where id = j.queue_id), 'envelope', o.value
          from queen.jobs j join queen.job_output o using (output_id) where o.encrypted)sql",
    R"sql(select 'start calls', (select name from queen.queues where id = m.queue_id), 'envelope', m.payload
          from queen.mailboxes m where m.encrypted)sql",
    R"sql(select 'child results',
                 (select q.name from queen.jobs j, queen.queues q
                  where j.run_id = c.run_id and q.id = j.queue_id limit 1),
                 'envelope', c.result
          from queen.job_children c where c.encrypted)sql",
    R"sql(select 'failure notices', (select name from queen.queues where id = n.queue_id),
                 case when n.payload_zstd then 'zstd' else 'envelope' end, n.payload
          from queen.notices n where n.encrypted)sql",
    R"sql(select 'failure notices',
                 (select q.name from queen.notices n, queen.queues q
                  where n.partition_id = s.partition_id and n.base_offset = s.base_offset
                    and q.id = n.queue_id limit 1),
                 'segment', s.blob
          from queen.notice_segments s)sql",
    R"sql(select 'errors', (select name from queen.queues where id = e.queue_id), 'envelope',
                 convert_to(split_part(e.error, chr(1), -1), 'UTF8')
          from (select queue_id, error from queen.log_dlq
                union all
                select j.queue_id, e ->> 'error' from queen.jobs j, jsonb_array_elements(j.errors) e
                union all
                select queue_id, error from queen.job_children
                union all
                select queue_id, facts ->> 'error' from queen.notices
                union all
                select k.queue_id, r.error
                from (select partition_id, error from queen.log_runs
                      union all
                      select partition_id, last_error from queen.log_consumers) r
                join queen.log_partition_keys k on k.id = r.partition_id) e
          where starts_with(e.error, chr(1) || 'encrypted' || chr(1)))sql"};

// Added to a sample, so that it has something of each encrypted queue. An old key has encrypted the
// oldest data.
constexpr const char* kOldestEncrypted = R"sql(
select 'messages', q.name::text, 'segment', s.blob
from queen.queues q,
     lateral (select p.id, p.log_start from queen.log_partitions p
              where p.queue_id = q.id and p.oldest_live_at is not null
              order by p.oldest_live_at limit 20) p,
     lateral (select s.blob from queen.log_segments s
              where s.partition_id = p.id and s.base_offset >= p.log_start and s.blob <> ''
              order by s.base_offset limit 1) s
where q.encryption_enabled
union all
select 'dead letters', q.name::text, 'envelope', d.payload
from queen.queues q,
     lateral (select d.payload from queen.log_dlq d where d.queue_id = q.id and d.encrypted
              order by d.failed_at limit 1) d
where q.encryption_enabled
union all
(select distinct on (t.tenant_id, t.queue) 'timers', t.queue, 'envelope', t.payload
 from queen.log_timers t
 where t.encrypted and not t.payload_zstd order by t.tenant_id, t.queue, t.updated_at))sql";

/// @return the stored size of the row
std::size_t visit_stored_row(const store::Rows& rows, int row, const EncryptedVisitor& visit) {
    const std::string_view kind = rows.value(row, 0).value_or("");
    const auto queue = rows.value(row, 1);
    const auto format = rows.value(row, 2);
    const std::string bytes = from_base64(rows.value(row, 3).value_or("")).value_or("");
    if (!queue) { // its queue or job is deleted, so nothing will read it
        return bytes.size();
    }
    if (format == "envelope") {
        visit({kind, *queue, bytes});
    } else if (format == "zstd") {
        visit({kind, *queue, decompress_segment(bytes).value_or(bytes)});
    } else if (const auto segment = decode_segment(bytes)) { // no key helps with a damaged one
        for (const Frame& frame : (*segment)->frames) {
            if (frame.encrypted) {
                visit({kind, *queue, frame.payload});
            }
        }
    }
    return bytes.size();
}

/// Unlike a prepared statement, a script may leave a transaction open. Its results are text.
Result<store::Rows> run_scan_script(const Database& database, const std::string& sql) {
    return database.connection->script(sql, store::StatementLimits{}.maintenance);
}

Result<Coverage> visit_query(const Database& database, const std::string& query, Coverage wanted,
                             const EncryptedVisitor& visit) {
    const auto declared = run_scan_script(
        database, "close all; declare stored no scroll cursor for "
                  "select kind, queue, format, replace(encode(bytes, 'base64'), chr(10), '') "
                  "from (" +
                      query + ") v (kind, queue, format, bytes) where bytes <> ''");
    if (!declared) {
        return fail(declared.error());
    }
    std::size_t count = 0;
    std::size_t bytes = 0;
    while (wanted == Coverage::everything || (count < kSampleRows && bytes < kSampleBytes)) {
        const auto rows = run_scan_script(database, formatted("fetch {} from stored", kFetchRows));
        if (!rows) {
            return fail(rows.error());
        }
        for (int row = 0; row < rows->count(); ++row, ++count) {
            bytes += visit_stored_row(*rows, row, visit);
        }
        if (rows->count() < kFetchRows) {
            return Coverage::everything;
        }
    }
    return Coverage::sample;
}

Result<Coverage> visit_columns(const Database& database, Coverage wanted,
                               const EncryptedVisitor& visit) {
    bool complete = true;
    for (const char* query : kEncryptedColumns) {
        const auto read = visit_query(database, query, wanted, visit);
        if (!read) {
            return fail(read.error());
        }
        complete = complete && *read == Coverage::everything;
    }
    if (complete) {
        return Coverage::everything;
    }
    return visit_query(database, kOldestEncrypted, Coverage::everything, visit)
        .transform([](Coverage) { return Coverage::sample; });
}

} // namespace

Result<Coverage> visit_encrypted_rows(const Database& database, Coverage wanted,
                                      const EncryptedVisitor& visit) {
    auto read =
        run_scan_script(database, "begin isolation level repeatable read read only")
            .and_then([&](const store::Rows&) { return visit_columns(database, wanted, visit); });
    if (!run_scan_script(database, "rollback")) {
        database.connection->quarantine();
    }
    return read;
}

Result<void> visit_encrypted_spool(const std::filesystem::path& directory,
                                   const EncryptedVisitor& visit) {
    return spool::for_each_file(directory, [&](const std::filesystem::path& name) -> Result<void> {
        const auto path = directory / name;
        std::ifstream file(path, std::ios::binary);
        // A running broker may have replayed and deleted it.
        if (std::error_code error; !file && (std::filesystem::exists(path, error) || error)) {
            return fail(Errc::internal, "cannot read " + path.string());
        }
        const std::string bytes(std::istreambuf_iterator<char>(file), {});
        const spool::Contents contents = spool::decode_file(bytes);
        for (const spool::Message& message : contents.messages) {
            if (message.frame.encrypted) {
                visit({"spooled messages", message.queue, message.frame.payload});
            }
        }
        return {};
    });
}

} // namespace queen::ctl
