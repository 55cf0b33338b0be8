#include "broker/push/append.hpp"

#include "store/database.hpp"

#include <algorithm>
#include <new>

namespace queen::broker {
namespace {

using namespace store;
using Status = PushOutcome::Status;

/// Values of p_verified in log_append_v1.
constexpr std::int64_t kCheckAll = -1, kGeneratedIds = -2, kRepeatedIds = 0;

const Query<std::vector<AppendRow>(std::vector<SegmentArguments>, std::vector<Tenant>, bool wait)>
    kAppend{"push_multi",
            R"sql(
select n, status, partition_id, base_offset, created_at, dedup_window, trusted, tip, tip_at, above,
       below, frames, offsets
from queen.log_append_v1($12, $1, $2, $3, $5, $10, $6, $7, $8, $9, $11, $13, '100ms', $4)
)sql" QUEEN_REPLICATED,
            {.lane = Lane::push, .growth = Growth::data}};
const Query<bool()> kPurgeIndex{"dedup_index_purge", "select queen.log_purge_dedup_index_v1()"};

/// The suspects as the text of an int8multirange, such as "{[3,5],[9,9]}". The negative offsets
/// stand for a full cache.
std::string suspects_text(const VerifiedRange& range) {
    const auto& offsets = range.suspects;
    std::string text = range.cache_full ? "{(,0)" : "{";
    for (std::size_t i = 0; i < offsets.size(); ++i) {
        text.append(text.size() == 1 ? "[" : ",[").append(std::to_string(offsets[i].value()));
        while (i + 1 < offsets.size() && offsets[i + 1].value() == offsets[i].value() + 1) {
            ++i;
        }
        text.append(",").append(std::to_string(offsets[i].value())).append("]");
    }
    return text + '}';
}

Result<Bound<std::vector<AppendRow>>> bind_append(std::span<const PushSegment> segments,
                                                  AppendMode mode) {
    try {
        std::vector<Tenant> tenants;
        tenants.reserve(segments.size());
        for (const auto& segment : segments) {
            tenants.emplace_back(segment.tenant);
        }
        // An append that waits for locks must not use the connections of other tenants.
        const bool wait = mode == AppendMode::waiting;
        return kAppend(segment_arguments(segments), tenants, wait)
            .owned_by(wait ? tenants.front().text : "flush");
    } catch (const std::bad_alloc&) {
        return fail(Errc::overloaded, "the broker is out of memory; try again later");
    }
}

PushOutcome outcome_of(AppendRow row) {
    PushOutcome outcome{.status = row.status == "queued"      ? Status::queued
                                  : row.status == "duplicate" ? Status::duplicate
                                  : row.status == "form"      ? Status::wrong_form
                                                              : Status::deferred,
                        .partition_id = row.partition_id,
                        .base = row.base,
                        .created_at = row.created_at,
                        .window = row.window,
                        .update = {.trusted = row.trusted,
                                   .tip = row.tip,
                                   .tip_at = row.tip_at.value_or(WallTime{}),
                                   .above = std::move(row.above).value_or(""),
                                   .below = std::move(row.below).value_or("")}};
    if (outcome.status == Status::duplicate) {
        const auto count = std::min(row.repeated_frames.size(), row.original_offsets.size());
        for (std::size_t i = 0; i < count; ++i) {
            outcome.repeats.push_back({row.repeated_frames[i], row.original_offsets[i]});
        }
    }
    return outcome;
}

} // namespace

std::vector<SegmentArguments> segment_arguments(std::span<const PushSegment> segments) {
    const VerifiedRange uncached{.cache_full = true}; // no partition has the id of zeros
    std::vector<SegmentArguments> arguments;
    arguments.reserve(segments.size());
    for (const auto& segment : segments) {
        const auto& range = segment.verified ? *segment.verified : uncached;
        arguments.push_back({.queue = segment.queue,
                             .partition = segment.partition,
                             .hashes = segment.hashes,
                             .verified = segment.repeats_ids     ? kRepeatedIds
                                         : segment.generated_ids ? kGeneratedIds
                                                                 : kCheckAll,
                             .blob = segment.blob,
                             .range_partition = range.partition_id,
                             .range_from = range.from,
                             .range_upto = range.upto,
                             .range_at = range.at,
                             .encrypted = segment.encrypted,
                             .suspects = suspects_text(range)});
    }
    return arguments;
}

std::vector<std::int32_t> segment_counts(std::span<const PushSegment> segments) {
    std::vector<std::int32_t> counts;
    counts.reserve(segments.size());
    for (const auto& segment : segments) {
        counts.push_back(static_cast<std::int32_t>(segment.count));
    }
    return counts;
}

Result<std::vector<PushOutcome>> append_outcomes(std::vector<AppendRow> rows,
                                                 std::size_t segments) {
    std::vector<PushOutcome> outcomes(segments);
    for (auto& outcome : outcomes) {
        outcome.status = Status::locked; // a segment without a row was skipped
    }
    for (auto& row : rows) {
        if (row.position - 1 >= outcomes.size()) {
            return fail(Errc::internal, "the database returned a row for an unknown input");
        }
        auto& outcome = outcomes[row.position - 1];
        outcome = outcome_of(std::move(row));
    }
    return outcomes;
}

Task<Result<std::vector<PushOutcome>>>
append_segments(Database& database, std::span<const PushSegment> segments, AppendMode mode) {
    QUEEN_TRY(auto statement, bind_append(segments, mode));
    QUEEN_TRY(auto rows, database.run(std::move(statement)));
    co_return append_outcomes(std::move(rows), segments.size());
}

Task<Result<bool>> purge_dedup_index(Database& database) {
    return database.run(kPurgeIndex());
}

} // namespace queen::broker
