#include "broker/segments.hpp"

#include "store/batcher.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using Position = Segments::Position;
using ReadOutcomes = Batcher<Position, std::optional<StoredSegment>>::Outcomes;

constexpr std::size_t kReadsPerStatement = 16;

struct ReadRow {
    std::size_t position; ///< of the request, from 1
    StoredSegment segment;
};

const Query<std::vector<ReadRow>(std::span<const Position>)> kSegmentsAt{
    "segment_at",
    "select * from queen.log_segments_at_v1($1, $2)",
    {.lane = Lane::push, .repeat = Repeat::once}};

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

} // namespace

Segments::Segments(Database& database, Workers& workers, const Clock& clock,
                   std::chrono::milliseconds wait)
    : clock_(clock), wait_(wait),
      reads_(std::make_unique<Reads>(
          workers, clock,
          Reads::Options{.run = std::bind_front(read_batch, std::ref(database)),
                         .max_weight = kReadsPerStatement})) {}

Segments::~Segments() = default;

Task<Result<std::optional<StoredSegment>>> Segments::at(Uuid partition_id, Offset offset) {
    const Position position{partition_id, offset};
    co_return co_await reads_->submit(position, clock_.now() + wait_);
}

} // namespace queen::broker
