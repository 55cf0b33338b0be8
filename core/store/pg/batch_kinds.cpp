#include "store/pg/batch_kinds.hpp"

#include "store/pg/backlogs.hpp"
#include "store/pool/statements.hpp"

#include <algorithm>

namespace queen::store {
namespace {

/// The columns of queen.claim_result that the pop statements select.
enum ClaimColumn {
    kPop,
    kCandidate,
    kQueue,
    kPartition,
    kPartitionId,
    kVerdict,
    kLeaseMs,
    kLastOffset,
    kBatchStart,
    kBatchEnd,
    kRegistered,
    kConflates,
    kConflict,
    kDelay,
    kWindow,
    kMinWait,
    kAttempt,
    kBases,
    kEnds,
    kTimes,
    kBlobs,
    kBacklog ///< only in claim_with_backlogs()
};

Result<Rows> run_claims(Session& session, const Statement& statement,
                        std::span<const ListClaims::Request> requests) {
    std::vector<std::string_view> queues, partitions, groups, workers, modes, froms, conflate;
    std::vector<std::int32_t> ends, messages, max_partitions, leases;
    std::vector<std::int64_t> bytes;
    std::vector<Uuid> tenants;
    std::vector<bool> auto_ack, skip_window, backlog;
    for (const auto& [args, names] : requests) {
        const auto tenant = tenant_id(args.tenant);
        if (!tenant) {
            return fail(tenant.error());
        }
        partitions.insert(partitions.end(), names.begin(), names.end());
        queues.resize(partitions.size(), args.queue);
        ends.push_back(static_cast<std::int32_t>(partitions.size()));
        tenants.push_back(*tenant);
        groups.push_back(args.group);
        workers.push_back(args.worker);
        messages.push_back(args.budget);
        max_partitions.push_back(args.max_partitions);
        bytes.push_back(args.max_bytes);
        leases.push_back(args.lease_seconds);
        auto_ack.push_back(args.auto_ack);
        modes.push_back(args.sub_mode);
        froms.push_back(args.sub_from);
        conflate.emplace_back(!args.conflate ? "" : *args.conflate ? "t" : "f");
        skip_window.push_back(args.skip_window);
        backlog.push_back(args.backlog);
    }
    Parameters parameters;
    parameters.text_array(queues).text_array(partitions).int4_array(ends).uuid_array(tenants);
    parameters.text_array(groups).text_array(workers).int4_array(messages);
    parameters.int4_array(max_partitions).int8_array(bytes).int4_array(leases);
    parameters.boolean_array(auto_ack).text_array(modes).text_array(froms).text_array(conflate);
    parameters.boolean_array(skip_window);
    parameters.accept_unreplicated(std::count(auto_ack.begin(), auto_ack.end(), true) > 0);
    if (std::count(backlog.begin(), backlog.end(), true) > 0) {
        parameters.boolean_array(backlog);
        return session.run(claim_with_backlogs(), parameters);
    }
    return session.run(statement, parameters);
}

PopResult read_settings(Row& row) {
    const auto setting = [&](int column) { return row.null(column) ? 0 : row.integer(column); };
    return {.seeded = row.boolean(kRegistered),
            .delay_seconds = setting(kDelay),
            .window_seconds = setting(kWindow),
            .min_pop_wait = std::chrono::milliseconds{setting(kMinWait)},
            .conflates = row.boolean(kConflates),
            .conflation_conflict = row.boolean(kConflict)};
}

CandidateState read_state(Row& row, bool has_backlog) {
    CandidateState state{.partition = std::string(row.text(kPartition)),
                         .partition_id = row.null(kPartitionId) ? Uuid{} : row.uuid(kPartitionId)};
    if (const auto verdict = row.text(kVerdict); verdict == "took") {
        state.kind = CandidateState::Kind::took;
    } else if (verdict == "leased") {
        state.kind = CandidateState::Kind::leased;
        state.left = std::chrono::milliseconds{row.integer(kLeaseMs)};
    }
    if (has_backlog && !row.null(kBacklog)) {
        state.backlog = read_backlogs(row, kBacklog).at(0);
    }
    return state;
}

PoppedPartition read_batch(Row& row, const PopArgs& args) {
    const auto start = row.integer(kBatchStart);
    const auto end = row.integer(kBatchEnd);
    PoppedPartition batch{.partition = std::string(row.text(kPartition)),
                          .partition_id = row.uuid(kPartitionId),
                          .attempt = static_cast<std::int32_t>(row.integer(kAttempt)),
                          .drained = end >= row.integer(kLastOffset)};
    if (!args.auto_ack) {
        batch.lease_left = std::chrono::milliseconds{row.integer(kLeaseMs)};
    }
    if (row.null(kBlobs)) {
        return batch; // retention deleted the segments during the claim
    }
    const auto bases = row.int8_array(kBases);
    const auto ends = row.int8_array(kEnds);
    const auto times = row.timestamptz_array(kTimes);
    const auto blobs = row.bytea_array(kBlobs);
    for (std::size_t i = 0; i < blobs.size(); ++i) {
        const auto first = std::max(bases.at(i), start);
        batch.segments.push_back(
            {.base = Offset{bases[i]},
             .start = static_cast<std::uint32_t>(first - bases[i]),
             .take = static_cast<std::uint32_t>(std::min(ends.at(i), end) - first + 1),
             .created_at = times.at(i),
             .blob = std::string(blobs[i])});
    }
    return batch;
}

} // namespace

Result<Rows> ListClaims::run(Session& session, std::span<const Request> requests) {
    return run_claims(session, statements::kPopList, requests);
}

Result<Rows> PinnedClaims::run(Session& session, std::span<const Request> requests) {
    return run_claims(session, statements::kPopSpecific, requests);
}

Result<std::vector<std::optional<PopResult>>>
ListClaims::decode(const Rows& rows, std::span<const Request> requests) {
    // The rows are sorted here, because sorting them in the database would copy the blobs.
    std::vector<std::pair<std::int64_t, int>> order;
    order.reserve(static_cast<std::size_t>(rows.count()));
    for (int i = 0; i < rows.count(); ++i) {
        order.emplace_back(Row(rows, i).integer(kCandidate), i);
    }
    std::sort(order.begin(), order.end());

    std::vector<std::optional<PopResult>> results(requests.size());
    for (const auto& [candidate, index] : order) {
        Row row(rows, index);
        const auto pop = static_cast<std::size_t>(row.integer(kPop) - 1);
        auto& result = results.at(pop);
        if (!result) {
            result = read_settings(row);
        }
        if (candidate > 0 && requests[pop].args.scan == PopArgs::Scan::queues) {
            result->pending_queues.emplace_back(row.text(kQueue));
        } else if (candidate > 0 &&
                   result->states.emplace_back(read_state(row, rows.columns() > kBacklog)).kind ==
                       CandidateState::Kind::took) {
            result->partitions.push_back(read_batch(row, requests[pop].args));
        }
        if (auto status = row.status(); !status) {
            return fail(std::move(status.error()));
        }
    }
    return results;
}

Result<Rows> BatchAcks::run(Session& session, std::span<const Request> requests) {
    std::vector<Uuid> tenants, partitions;
    std::vector<std::string_view> groups, workers;
    std::vector<std::int64_t> firsts, lasts;
    for (const auto& request : requests) {
        const auto tenant = tenant_id(request.tenant);
        if (!tenant) {
            return fail(tenant.error());
        }
        for (const auto& ack : request.acks) {
            tenants.push_back(*tenant);
            partitions.push_back(ack.partition_id);
            groups.push_back(ack.group);
            workers.push_back(ack.worker);
            firsts.push_back(ack.first.value());
            lasts.push_back(ack.last.value());
        }
    }
    Parameters parameters;
    parameters.uuid_array(tenants).uuid_array(partitions).text_array(groups).text_array(workers);
    parameters.int8_array(firsts).int8_array(lasts);
    return session.run(statements::kAckMulti, parameters);
}

Result<std::vector<std::optional<BatchAcks::Outcome>>>
BatchAcks::decode(const Rows& rows, std::span<const Request> requests) {
    std::vector<std::optional<Outcome>> results(requests.size());
    std::vector<PositionAckOutcome*> by_position;
    for (std::size_t i = 0; i < requests.size(); ++i) {
        for (auto& outcome : results[i].emplace(requests[i].acks.size())) {
            by_position.push_back(&outcome);
        }
    }
    return read_numbered(rows, by_position.size(),
                         [&](std::size_t i, Row& row) {
                             *by_position[i] = {.ok = true,
                                                .acked = row.integer(1),
                                                .queue = std::string(row.text(3)),
                                                .partition = std::string(row.text(4)),
                                                .conflated = row.integer(2)};
                         })
        .map([&] { return std::move(results); });
}

Result<Rows> SegmentReads::run(Session& session, std::span<const Request> requests) {
    std::vector<Uuid> partitions;
    std::vector<std::int64_t> offsets;
    for (const auto& request : requests) {
        partitions.push_back(request.partition_id);
        offsets.push_back(request.offset.value());
    }
    Parameters parameters;
    parameters.uuid_array(partitions).int8_array(offsets);
    return session.run(statements::kSegmentAt, parameters);
}

Result<std::vector<std::optional<SegmentReads::Outcome>>>
SegmentReads::decode(const Rows& rows, std::span<const Request> requests) {
    std::vector<std::optional<Outcome>> results(requests.size(),
                                                std::optional<Outcome>(std::in_place));
    return read_numbered(rows, results.size(),
                         [&](std::size_t i, Row& row) {
                             *results[i] =
                                 StoredSegment{Offset{row.integer(1)}, Offset{row.integer(2)},
                                               row.timestamptz(3), std::string(row.bytea(4))};
                         })
        .map([&] { return std::move(results); });
}

} // namespace queen::store
