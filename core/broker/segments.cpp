#include "broker/segments.hpp"

#include "model/frame.hpp"
#include "model/segment.hpp"
#include "store/batcher.hpp"
#include "store/database.hpp"

#include <new>

namespace queen::broker {
namespace {

using namespace store;
using Position = Segments::Position;
using ReadOutcomes = Batcher<Position, std::optional<StoredSegment>>::Outcomes;

constexpr std::size_t kReadsPerStatement = 16;
/// Reading a smaller segment a few times costs less than rewriting it. A guess.
constexpr std::size_t kOversized = 4 * kSegmentBytes;
constexpr std::size_t kMaxPending = 1024;
/// After a failure, so that a damaged segment or a full disk does not double the cost of each read.
constexpr std::chrono::seconds kPause{10};

struct ReadRow {
    std::size_t position; ///< of the request, from 1
    StoredSegment segment;
};

const Query<std::vector<ReadRow>(std::span<const Position>)> kSegmentsAt{
    "segment_at",
    "select * from queen.log_segments_at_v1($1, $2)",
    {.lane = Lane::push, .repeat = Repeat::once}};
const Query<std::optional<StoredSegment>(Position)> kSplitRead{"split_read", R"sql(
select base_offset, end_offset, created_at, blob from queen.log_segment_at_v1($1, $2)
where end_offset > base_offset)sql"};
// A split adds data, because the old row keeps its space until a vacuum.
const Query<bool(Uuid partition, Offset base, Offset end, WallTime created_at, Bytea bundle)>
    kSplitWrite{"split_write",
                "select queen.log_split_segment_v1($1, $2, $3, $4, $5)",
                {.growth = Growth::data}};

Task<Result<ReadOutcomes>> read_batch(Database& database, std::span<const Position> positions,
                                      SteadyTime deadline) {
    QUEEN_TRY(auto rows, database.run(kSegmentsAt(positions).until(deadline)));
    ReadOutcomes outcomes(positions.size(), ReadOutcomes::value_type(std::in_place));
    for (auto& row : rows) {
        if (row.position - 1 >= outcomes.size()) {
            co_return fail(Errc::internal, "the database returned a row for an unknown input");
        }
        outcomes[row.position - 1].emplace(std::move(row.segment));
    }
    co_return outcomes;
}

Result<Bound<bool>> bind_split(Uuid partition_id, const StoredSegment& segment, int zstd_level) {
    try {
        const auto decoded = decode_segment(segment.blob);
        if (!decoded ||
            std::ssize((*decoded)->frames) != segment.end.value() - segment.base.value() + 1) {
            return fail(Errc::corrupt, "the segment is damaged");
        }
        return kSplitWrite(partition_id, segment.base, segment.end, segment.created_at,
                           pack_segments((*decoded)->bytes, zstd_level));
    } catch (const std::bad_alloc&) {
        return fail(Errc::overloaded, "there is no memory to split the segment");
    }
}

/// @return false if the segment holds one message, or has been split or deleted meanwhile
Task<Result<bool>> split(Database& database, Position position, int zstd_level) {
    QUEEN_TRY(auto segment, database.run(kSplitRead(position)));
    if (!segment || stated_segment_size(segment->blob) <= kOversized) {
        co_return false;
    }
    QUEEN_TRY(auto write, bind_split(position.partition_id, *segment, zstd_level));
    segment.reset();
    QUEEN_RETURN(database.run(std::move(write)));
}

} // namespace

Segments::Segments(Database& database, Workers& workers, const Clock& clock,
                   std::chrono::milliseconds wait, int zstd_level)
    : database_(database), clock_(clock), wait_(wait), zstd_level_(zstd_level),
      reads_(std::make_unique<Reads>(
          workers, clock,
          Reads::Options{.run = std::bind_front(read_batch, std::ref(database)),
                         .max_weight = kReadsPerStatement})) {}

Segments::~Segments() = default;

Task<Result<std::optional<StoredSegment>>> Segments::at(Uuid partition_id, Offset offset) {
    const Position position{partition_id, offset};
    QUEEN_TRY(auto segment, reads_->submit(position, clock_.now() + wait_));
    if (segment) {
        report(partition_id, segment->base, segment->blob);
    }
    co_return std::move(segment);
}

void Segments::report(const Uuid& partition_id, Offset base, std::string_view blob) {
    if (stated_segment_size(blob) <= kOversized) {
        return;
    }
    const Position position{partition_id, base};
    std::unique_lock lock(mutex_);
    if (pending_.size() < kMaxPending && clock_.now() >= paused_until_ &&
        pending_.insert(position).second && pending_.size() == 1) {
        lock.unlock();
        spawn(split_pending(position));
    }
}

Task<> Segments::split_pending(Position next) {
    while (true) {
        QUEEN_AWAIT(const auto result, split(database_, next, zstd_level_));
        const std::lock_guard lock(mutex_);
        pending_.erase(next);
        if (!result) {
            pending_.clear();
            paused_until_ = clock_.now() + kPause;
        }
        if (pending_.empty()) {
            co_return;
        }
        next = *pending_.begin();
    }
}

} // namespace queen::broker
