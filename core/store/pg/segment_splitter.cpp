#include "store/pg/segment_splitter.hpp"

#include "model/frame.hpp"
#include "model/segment.hpp"

#include <new>

namespace queen::store {
namespace {

/// Reading a smaller segment a few times costs less than rewriting it. A guess.
constexpr std::size_t kOversized = 4 * kSegmentBytes;
constexpr std::size_t kMaxPending = 1024;
/// After a failure, so that a damaged segment or a full disk does not double the cost of each read.
constexpr std::chrono::seconds kPause{10};

const Statement kRead{"split_read", R"sql(
select base_offset, end_offset, created_at, blob from queen.log_segment_at_v1($1, $2)
where end_offset > base_offset)sql"};
const Statement kWrite{"split_write", "select queen.log_split_segment_v1($1, $2, $3, $4, $5)"};

Result<std::optional<StoredSegment>> decode_segment(const Rows& rows) {
    if (rows.count() == 0) {
        return std::nullopt;
    }
    Row row(rows, 0);
    std::optional segment = StoredSegment{Offset{row.integer(0)}, Offset{row.integer(1)},
                                          row.timestamptz(2), std::string(row.bytea(3))};
    return checked(row, std::move(segment));
}

/// Returns nothing if the segment is damaged or there is no memory for it.
std::optional<std::string> repack(const StoredSegment& segment, int zstd_level) {
    try {
        const auto bytes = decompress_segment(segment.blob);
        const auto frames = bytes.and_then(parse_frames);
        if (!frames || std::ssize(*frames) != segment.end.value() - segment.base.value() + 1) {
            return std::nullopt;
        }
        return pack_segments(*bytes, zstd_level);
    } catch (const std::bad_alloc&) {
        return std::nullopt;
    }
}

} // namespace

SegmentSplitter::SegmentSplitter(const Asker& asker, const Clock& clock,
                                 std::chrono::milliseconds wait, int zstd_level)
    : runner_(asker, Lane::admin, clock, wait), clock_(clock), zstd_level_(zstd_level) {}

void SegmentSplitter::report(const Uuid& partition_id, Offset base, std::string_view blob) {
    if (stated_segment_size(blob) <= kOversized) {
        return;
    }
    std::unique_lock lock(mutex_);
    if (pending_.size() < kMaxPending && clock_.now() >= paused_until_ &&
        pending_.emplace(partition_id, base).second && pending_.size() == 1) {
        lock.unlock();
        read({partition_id, base});
    }
}

void SegmentSplitter::read(const Key& key) {
    runner_.run<std::optional<StoredSegment>>(
        kRead, [key](Parameters& to) { to.uuid(key.first).int8(key.second.value()); },
        decode_segment,
        [self = shared_from_this(), key](const Result<std::optional<StoredSegment>>& segment) {
            if (segment && *segment && stated_segment_size((*segment)->blob) > kOversized) {
                self->write(key, **segment);
            } else { // it holds one message, or it has been split or deleted meanwhile
                self->finish(key, !segment);
            }
        });
}

void SegmentSplitter::write(const Key& key, const StoredSegment& segment) {
    auto bundle = repack(segment, zstd_level_);
    if (!bundle) {
        finish(key, true);
        return;
    }
    runner_.run<bool>(
        kWrite,
        [id = key.first, base = segment.base, end = segment.end, at = segment.created_at,
         bytes = std::make_shared<std::string>(std::move(*bundle))](Parameters& to) {
            to.uuid(id).int8(base.value()).int8(end.value()).timestamptz_or_null(at).bytea(*bytes);
            to.adds(Growth::data); // the old row keeps its space until a vacuum
        },
        decode_bool,
        [self = shared_from_this(), key](const Result<bool>& split) { self->finish(key, !split); });
}

void SegmentSplitter::finish(const Key& key, bool failed) {
    std::unique_lock lock(mutex_);
    pending_.erase(key);
    if (failed) {
        pending_.clear();
        paused_until_ = clock_.now() + kPause;
    }
    if (!pending_.empty()) {
        const auto next = *pending_.begin();
        lock.unlock();
        read(next);
    }
}

} // namespace queen::store
