#include "store/pg/pg_store.hpp"

#include "base/assert.hpp"
#include "base/text.hpp"
#include "store/pg/answers.hpp"
#include "store/pg/batch_kinds.hpp"
#include "store/pg/batcher.hpp"
#include "store/pg/push_arrays.hpp"
#include "store/pg/reseed_pages.hpp"
#include "store/pg/segment_splitter.hpp"
#include "store/pool/statements.hpp"

#include <algorithm>
#include <limits>

namespace queen::store {
namespace {

namespace sql = statements;

Result<Rows> run_push(Session& session, const std::vector<PushSegment>& segments, AppendMode mode) {
    const auto arrays = PushArrays::of(segments);
    if (!arrays) {
        return fail(arrays.error());
    }
    Parameters parameters;
    arrays->add_for_append(parameters);
    parameters.boolean(mode == AppendMode::waiting);
    return session.run(sql::kPushMulti, parameters.adds(Growth::data));
}

PushOutcome read_push_row(Row& row) {
    using Status = PushOutcome::Status;
    enum Column {
        kStatus = 1,
        kId,
        kBase,
        kCreated,
        kWindow,
        kTrusted,
        kTip,
        kTipAt,
        kAbove,
        kBelow,
        kFrames,
        kOffsets
    };
    const auto status = row.text(kStatus);
    const auto hashes = [&](int column) {
        return std::string(row.null(column) ? "" : row.bytea(column));
    };
    PushOutcome outcome{
        .status = status == "queued"      ? Status::queued
                  : status == "duplicate" ? Status::duplicate
                  : status == "form"      ? Status::wrong_form
                                          : Status::deferred,
        .partition_id = row.uuid(kId),
        .base = Offset{row.integer(kBase)},
        .created_at = row.timestamptz(kCreated),
        .window = std::chrono::seconds{row.integer(kWindow)},
        .update = {.trusted = row.boolean(kTrusted),
                   .tip = Offset{row.integer(kTip)},
                   .tip_at = row.null(kTipAt) ? WallTime{} : row.timestamptz(kTipAt),
                   .above = hashes(kAbove),
                   .below = hashes(kBelow)}};
    if (outcome.status == Status::duplicate) {
        const auto frames = row.int8_array(kFrames);
        const auto offsets = row.int8_array(kOffsets);
        for (std::size_t i = 0; i < std::min(frames.size(), offsets.size()); ++i) {
            outcome.repeats.push_back({static_cast<std::uint32_t>(frames[i]), Offset{offsets[i]}});
        }
    }
    return outcome;
}

/// A segment without a row was skipped, because its partition is locked.
Result<std::vector<PushOutcome>> decode_push(const Rows& rows, std::size_t segments) {
    std::vector<PushOutcome> outcomes(segments, {.status = PushOutcome::Status::locked});
    return read_numbered(rows, segments,
                         [&](std::size_t i, Row& row) { outcomes[i] = read_push_row(row); })
        .map([&] { return std::move(outcomes); });
}

void add_conflate(Parameters& parameters, std::optional<bool> conflate) {
    if (conflate) {
        parameters.boolean(*conflate);
    } else {
        parameters.null(oid::kBool);
    }
}

/// A pop whose candidates the database finds. It is sent again until it has been served.
struct Scan {
    const Statement& statement;
    std::vector<std::string> scope; ///< the queue, or the namespace and the task
    ListClaims::Request request;

    Result<Rows> run(Session& session) const {
        const auto& args = request.args;
        const auto tenant = tenant_id(args.tenant);
        if (!tenant) {
            return fail(tenant.error());
        }
        Parameters parameters;
        for (const auto& name : scope) {
            parameters.text(name);
        }
        parameters.uuid(*tenant).text(args.group).text(args.worker).int4(args.budget);
        parameters.int4(args.max_partitions).int8(args.max_bytes).int4(args.lease_seconds);
        parameters.boolean(args.auto_ack).text(args.sub_mode).text(args.sub_from);
        parameters.accept_unreplicated(args.auto_ack);
        add_conflate(parameters, args.conflate);
        parameters.text(args.scan == PopArgs::Scan::full     ? "full"
                        : args.scan == PopArgs::Scan::recent ? "recent"
                                                             : "queues");
        return session.run(statement, parameters);
    }
};

void start_scan(const Asker& asker, SteadyTime deadline, Scan what, Done<PopResult> done) {
    using Results = std::vector<std::optional<PopResult>>;
    const auto scan = std::make_shared<const Scan>(std::move(what));
    asker.ask<Results>(
        Lane::pop, deadline, [scan](Session& session) { return scan->run(session); },
        [scan](const Rows& rows) {
            return ListClaims::decode(rows, {&scan->request, 1});
        },
        [asker, deadline, scan, done = std::move(done)](Result<Results> results) {
            if (!results) {
                done(fail(std::move(results.error())));
            } else if (results->front()) {
                done(std::move(*results->front()));
            } else {
                start_scan(asker, deadline, *scan, done);
            }
        });
}

Result<Rows> run_hash_acks(Session& session, const HashAcks& acks) {
    const auto tenant = tenant_id(acks.tenant);
    if (!tenant) {
        return fail(tenant.error());
    }
    std::vector<std::string_view> hashes, statuses, reasons;
    std::vector<std::int64_t> offsets;
    bool reasoned = false;
    for (const HashAck& ack : acks.items) {
        hashes.push_back(ack.hash.view());
        statuses.push_back(status_text(ack.status));
        reasons.push_back(ack.reason);
        offsets.push_back(ack.offset.value_or(Offset{-1}).value());
        reasoned = reasoned || !ack.reason.empty();
    }
    if (!reasoned) {
        reasons.clear(); // as good as all of them empty
    }
    Parameters parameters;
    parameters.uuid(acks.partition_id).text(acks.group).text(acks.worker);
    parameters.bytea_array(hashes).text_array(statuses).uuid(*tenant).text_array(reasons);
    if (acks.letters.empty() && !acks.no_further_letters) {
        return session.run(sql::kAckByHash, parameters.int8_array(offsets));
    }
    LetterArrays letters;
    for (const Letter& letter : acks.letters) {
        letters.add(letter);
    }
    letters.add_to(parameters);
    parameters.boolean(acks.no_further_letters);
    return session.run(sql::kAckLetters, parameters.int8_array(offsets).adds(Growth::dead_letters));
}

Result<Rows> run_pending(Session& session, const PendingQuery& query) {
    const auto tenant = tenant_id(query.tenant);
    if (!tenant) {
        return fail(tenant.error());
    }
    Parameters parameters;
    if (query.labels) {
        parameters.text(query.labels->first).text(query.labels->second);
        parameters.text(query.group).uuid(*tenant);
        return session.run(sql::kDiscoverHasPending, parameters);
    }
    parameters.text(query.queue);
    if (query.partition) {
        parameters.text(*query.partition).text(query.group).uuid(*tenant);
        return session.run(sql::kPartitionHasPending, parameters);
    }
    parameters.text(query.group).uuid(*tenant);
    return session.run(query.recent_only ? sql::kRecentHasPending : sql::kHasPending, parameters);
}

Result<Rows> run_audit(Session& session, const std::vector<AuditQuery>& queries) {
    std::vector<Uuid> tenants, after;
    std::vector<std::string_view> queues, groups;
    for (const auto& query : queries) {
        const auto tenant = tenant_id(query.tenant);
        if (!tenant) {
            return fail(tenant.error());
        }
        tenants.push_back(*tenant);
        queues.push_back(query.queue);
        groups.push_back(query.group);
        after.push_back(query.after);
    }
    Parameters parameters;
    parameters.uuid_array(tenants).text_array(queues).text_array(groups).uuid_array(after);
    return session.run(sql::kAudit, parameters);
}

AuditPage read_audit_row(Row& row) {
    enum Column { kEnd = 1, kNames, kFingerprints };
    AuditPage page{.end = row.null(kEnd) ? Uuid{} : row.uuid(kEnd)};
    if (!row.null(kNames)) {
        const auto names = row.text_array(kNames);
        const auto fingerprints = row.int8_array(kFingerprints);
        for (std::size_t i = 0; i < names.size(); ++i) {
            page.claimable.push_back({std::string(names[i]), fingerprints.at(i)});
        }
    }
    return page;
}

} // namespace

PgStore::PgStore(Asker asker, std::size_t max_batches, const Clock& clock,
                 std::shared_ptr<SegmentSplitter> splitter)
    : asker_(std::move(asker)), splitter_(std::move(splitter)),
      list_claims_(std::make_shared<CallbackBatcher<ListClaims>>(asker_, clock, max_batches)),
      pinned_claims_(std::make_shared<CallbackBatcher<PinnedClaims>>(asker_, clock, max_batches)),
      acks_(std::make_shared<CallbackBatcher<BatchAcks>>(asker_, clock, max_batches)),
      segment_reads_(
          std::make_shared<CallbackBatcher<SegmentReads>>(asker_, clock, Permits::kMinLimit)),
      reseed_pages_(
          std::make_shared<CallbackBatcher<ReseedPages>>(asker_, clock, Permits::kMinLimit)) {}

std::vector<PgStore::BatchStats> PgStore::batches() const {
    return {{sql::kAckMulti.name, Lane::ack, acks_->permits()}};
}

void PgStore::push(Deadline deadline, std::vector<PushSegment> segments, AppendMode mode,
                   Done<std::vector<PushOutcome>> done) {
    const std::size_t count = segments.size();
    // A flush that waits for locks belongs to one tenant, and must not use the others' connections.
    Flow flow{Lane::push, mode == AppendMode::waiting ? segments.at(0).tenant : "flush"};
    asker_.ask<std::vector<PushOutcome>>(
        std::move(flow), deadline,
        [segments = std::move(segments), mode](Session& session) {
            return run_push(session, segments, mode);
        },
        [count](const Rows& rows) { return decode_push(rows, count); }, std::move(done));
}

void PgStore::segment_at(Deadline deadline, Uuid partition_id, Offset offset,
                         Done<std::optional<StoredSegment>> done) {
    segment_reads_->submit(deadline, {partition_id, offset},
                           [splitter = splitter_, partition_id,
                            done = std::move(done)](Result<std::optional<StoredSegment>> segment) {
                               if (splitter && segment && *segment) {
                                   splitter->report(partition_id, (*segment)->base,
                                                    (*segment)->blob);
                               }
                               done(std::move(segment));
                           });
}

/// Only a batch that starts inside a segment shows that the segment is being read more than once.
Done<PopResult> PgStore::reporting_segments(Done<PopResult> done) const {
    return [splitter = splitter_, done = std::move(done)](Result<PopResult> result) {
        if (splitter && result) {
            for (const auto& partition : result->partitions) {
                if (const auto& all = partition.segments; !all.empty() && all[0].start > 0) {
                    splitter->report(partition.partition_id, all[0].base, all[0].blob);
                }
            }
        }
        done(std::move(result));
    };
}

void PgStore::pop_list(Deadline deadline, PopArgs args, std::vector<std::string> partitions,
                       Done<PopResult> done) {
    QUEEN_ASSERT(!partitions.empty(), "a claim needs a candidate");
    list_claims_->submit(deadline, {std::move(args), std::move(partitions)},
                         reporting_segments(std::move(done)));
}

void PgStore::pop_specific(Deadline deadline, PopArgs args, std::string partition,
                           Done<PopResult> done) {
    pinned_claims_->submit(deadline, {std::move(args), {std::move(partition)}},
                           reporting_segments(std::move(done)));
}

void PgStore::pop_wildcard(Deadline deadline, PopArgs args, Done<PopResult> done) {
    std::vector<std::string> scope{args.queue};
    start_scan(asker_, deadline, {sql::kPopWildcard, std::move(scope), {std::move(args)}},
               reporting_segments(std::move(done)));
}

void PgStore::pop_discover(Deadline deadline, PopArgs args, std::string ns, std::string task,
                           Done<PopResult> done) {
    start_scan(asker_, deadline,
               {sql::kPopDiscover, {std::move(ns), std::move(task)}, {std::move(args)}},
               reporting_segments(std::move(done)));
}

void PgStore::subscribe(Deadline deadline, PendingQuery scope, std::string mode,
                        std::optional<bool> conflate, Done<void> done) {
    asker_.ask<void>(
        Lane::pop, deadline,
        [scope = std::move(scope), mode = std::move(mode), conflate](Session& session) {
            return tenant_id(scope.tenant).and_then([&](const Uuid& tenant) {
                const auto partition = scope.partition.value_or("");
                const auto labels = scope.labels.value_or(std::pair("", ""));
                Parameters parameters;
                parameters.uuid(tenant).text(scope.queue).text(partition).text(labels.first);
                parameters.text(labels.second).text(scope.group).text(mode);
                add_conflate(parameters, conflate);
                return session.run(sql::kSubscribe, parameters);
            });
        },
        [](const Rows&) { return Result<void>{}; }, std::move(done));
}

void PgStore::has_pending(Deadline deadline, PendingQuery query, Done<bool> done) {
    asker_.ask<bool>(
        Lane::pop, deadline,
        [query = std::move(query)](Session& session) { return run_pending(session, query); },
        decode_bool, std::move(done), Repeat::once);
}

void PgStore::reseed_page(Deadline deadline, ReseedQuery query, Done<ReseedPage> done) {
    reseed_pages_->submit(deadline, std::move(query), std::move(done));
}

void PgStore::audit(Deadline deadline, std::vector<AuditQuery> queries,
                    Done<std::vector<AuditPage>> done) {
    const auto count = queries.size();
    asker_.ask<std::vector<AuditPage>>(
        Lane::admin, deadline,
        [queries = std::move(queries)](Session& session) { return run_audit(session, queries); },
        [count](const Rows& rows) {
            std::vector<AuditPage> pages(count);
            return read_numbered(rows, count,
                                 [&](std::size_t i, Row& row) { pages[i] = read_audit_row(row); })
                .map([&] { return std::move(pages); });
        },
        std::move(done), Repeat::once);
}

void PgStore::release_undelivered(Deadline deadline, std::vector<Uuid> partitions,
                                  std::string group, std::string worker,
                                  Done<std::vector<bool>> done) {
    const auto count = partitions.size();
    asker_.ask<std::vector<bool>>(
        Lane::ack, deadline,
        [partitions = std::move(partitions), group = std::move(group),
         worker = std::move(worker)](Session& session) {
            Parameters parameters;
            parameters.uuid_array(partitions).text(group).text(worker);
            return session.run(sql::kReleaseUndelivered, parameters);
        },
        [count](const Rows& rows) {
            std::vector<bool> released(count);
            return read_numbered(rows, count, [&](std::size_t i, Row&) { released[i] = true; })
                .map([&] { return std::move(released); });
        },
        std::move(done));
}

void PgStore::ack_by_hash(Deadline deadline, HashAcks acks, Done<HashAckOutcome> done) {
    asker_.ask<HashAckOutcome>(
        Lane::ack, deadline,
        [acks = std::move(acks)](Session& session) { return run_hash_acks(session, acks); },
        [](const Rows& rows) { return only_text(rows).and_then(read_hash_ack); }, std::move(done));
}

void PgStore::ack_positions(Deadline deadline, std::string tenant, std::vector<PositionAck> acks,
                            Done<std::vector<PositionAckOutcome>> done) {
    acks_->submit(deadline, {std::move(tenant), std::move(acks)}, std::move(done));
}

void PgStore::renew_lease(Deadline deadline, std::string tenant, std::string worker,
                          std::chrono::seconds time, Done<RenewOutcome> done) {
    asker_.ask<RenewOutcome>(
        Lane::ack, deadline,
        [tenant = std::move(tenant), worker = std::move(worker),
         time](Session& session) -> Result<Rows> {
            const auto id = tenant_id(tenant);
            if (!id) {
                return fail(id.error());
            }
            constexpr std::chrono::seconds kMost{std::numeric_limits<std::int32_t>::max()};
            Parameters parameters;
            parameters.text(worker);
            parameters.int4(static_cast<std::int32_t>(std::min(time, kMost).count()));
            parameters.uuid(*id);
            return session.run(sql::kRenewLease, parameters);
        },
        [](const Rows& rows) { return only_text(rows).and_then(read_renew); }, std::move(done));
}

} // namespace queen::store
