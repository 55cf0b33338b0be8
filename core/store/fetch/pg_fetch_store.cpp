#include "store/fetch/pg_fetch_store.hpp"

#include "store/pg/batcher.hpp"
#include "store/pg/segment_splitter.hpp"
#include "store/pg/statement_runner.hpp"

namespace queen::store {
namespace {

const Statement kFetch{"fetch", R"sql(
select f.*, (select id from queen._find_partition($1, $2[f.n], $3[f.n]) where f.bases <> '{}')
from queen.log_fetch_v1($1, $2, $3, $4, $5, $6) f)sql"};
const Statement kBounds{"fetch_bounds", "select * from queen.log_bounds_v1($1, $2, $3)"};
const Statement kChanged{"changed_partitions",
                         "select queen.log_changed_partitions_v1($1, $2, $3, $4, $5, $6)"};
const Statement kPositions{"positions", "select queen.log_positions_v1($1, $2, $3, $4)"};
const Statement kAllPositions{"all_positions", "select queen.log_all_positions_v1($1, $2)"};

/// One member of each entry, as an array argument.
template <class Value, class Entry, class Member>
std::vector<Value> column(const std::vector<Entry>& entries, Member member) {
    std::vector<Value> values;
    values.reserve(entries.size());
    for (const Entry& entry : entries) {
        values.push_back(entry.*member);
    }
    return values;
}

LogSlice read_bounds(Row& row) {
    return {.found = true, .start = row.integer(1), .end = row.integer(2) + 1, .segments = {}};
}

Result<std::vector<LogSlice>> decode_slices(const Rows& rows, std::size_t count,
                                            SegmentSplitter& splitter) {
    std::vector<LogSlice> slices(count);
    const auto read = [&](std::size_t index, Row& row) {
        LogSlice& slice = slices[index] = read_bounds(row);
        const auto bases = row.int8_array(3);
        const auto times = row.timestamptz_array(4);
        const auto blobs = row.bytea_array(5);
        for (std::size_t i = 0; i < std::min({bases.size(), times.size(), blobs.size()}); ++i) {
            slice.segments.push_back({bases[i], times[i], std::string(blobs[i])});
            splitter.report(row.uuid(6), Offset{bases[i]}, blobs[i]);
        }
    };
    return read_numbered(rows, count, read).map([&slices] { return std::move(slices); });
}

/// The polls of waiting fetches. CallbackBatcher describes the members.
struct BoundsReads {
    struct Request {
        Uuid tenant;
        std::vector<NamedPartition> partitions;
    };
    using Outcome = std::vector<LogSlice>;
    static constexpr Lane kLane = Lane::admin;
    static constexpr Repeat kRepeat = Repeat::once;
    static constexpr std::size_t kMaxWeight = 4096;

    static std::size_t weight(const Request& request) { return request.partitions.size(); }

    static Result<Rows> run(Session& session, std::span<const Request> requests) {
        std::vector<Uuid> tenants;
        std::vector<std::string_view> queues, partitions;
        for (const auto& request : requests) {
            for (const auto& named : request.partitions) {
                tenants.push_back(request.tenant);
                queues.push_back(named.queue);
                partitions.push_back(named.partition);
            }
        }
        Parameters parameters;
        parameters.uuid_array(tenants).text_array(queues).text_array(partitions);
        return session.run(kBounds, parameters);
    }

    static Result<std::vector<std::optional<Outcome>>> decode(const Rows& rows,
                                                              std::span<const Request> requests) {
        std::vector<std::optional<Outcome>> results(requests.size());
        std::vector<LogSlice*> by_position;
        for (std::size_t i = 0; i < requests.size(); ++i) {
            for (auto& slice : results[i].emplace(requests[i].partitions.size())) {
                by_position.push_back(&slice);
            }
        }
        const auto read = [&](std::size_t i, Row& row) { *by_position[i] = read_bounds(row); };
        return read_numbered(rows, by_position.size(), read).map([&] {
            return std::move(results);
        });
    }
};

class PgFetchStore final : public FetchStore {
public:
    PgFetchStore(const Asker& asker, const Clock& clock, std::chrono::milliseconds wait,
                 std::shared_ptr<SegmentSplitter> splitter)
        : clock_(clock), wait_(wait), splitter_(std::move(splitter)),
          runner_(asker, Lane::admin, clock, wait),
          bounds_(
              std::make_shared<CallbackBatcher<BoundsReads>>(asker, clock, Permits::kMinLimit)) {}

    void read(std::string_view tenant, std::vector<FetchEntry> entries, std::int64_t total_bytes,
              Done<std::vector<LogSlice>> done) override {
        const auto decode = [count = entries.size(), splitter = splitter_](const Rows& rows) {
            return decode_slices(rows, count, *splitter);
        };
        auto bind = [entries = std::move(entries), total_bytes](Parameters& to) {
            to.text_array(column<std::string_view>(entries, &FetchEntry::queue));
            to.text_array(column<std::string_view>(entries, &FetchEntry::partition));
            to.int8_array(column<std::int64_t>(entries, &FetchEntry::offset));
            to.int8_array(column<std::int64_t>(entries, &FetchEntry::max_bytes));
            to.int8(total_bytes);
        };
        runner_.run_as(tenant, kFetch, std::move(bind), decode, std::move(done), Repeat::once);
    }

    void bounds(std::string_view tenant, std::vector<NamedPartition> partitions,
                Done<std::vector<LogSlice>> done) override {
        bounds_->submit(clock_.now() + wait_,
                        {parse_uuid(tenant).value_or(Uuid{}), std::move(partitions)},
                        std::move(done));
    }

    void changed(std::string_view tenant, std::vector<ChangedEntry> entries,
                 Done<std::string> done) override {
        auto bind = [entries = std::move(entries)](Parameters& to) {
            to.text_array(column<std::string_view>(entries, &ChangedEntry::queue));
            to.timestamptz_array(column<WallTime>(entries, &ChangedEntry::since));
            to.text_array(column<std::string_view>(entries, &ChangedEntry::after));
            to.boolean_array(column<bool>(entries, &ChangedEntry::bad_cursor));
            to.int4_array(column<std::int32_t>(entries, &ChangedEntry::limit));
        };
        runner_.run_as(tenant, kChanged, std::move(bind), decode_text, std::move(done),
                       Repeat::once);
    }

    void positions(std::string_view tenant, std::string group, std::vector<NamedPartition> entries,
                   Done<std::string> done) override {
        auto bind = [group = std::move(group), entries = std::move(entries)](Parameters& to) {
            to.text(group);
            to.text_array(column<std::string_view>(entries, &NamedPartition::queue));
            to.text_array(column<std::string_view>(entries, &NamedPartition::partition));
        };
        runner_.run_as(tenant, kPositions, std::move(bind), decode_text, std::move(done),
                       Repeat::once);
    }

    void all_positions(std::string_view tenant, std::string group,
                       Done<std::string> done) override {
        const auto bind = [group = std::move(group)](Parameters& to) { to.text(group); };
        runner_.run_as(tenant, kAllPositions, bind, decode_text, std::move(done), Repeat::once);
    }

private:
    const Clock& clock_;
    const std::chrono::milliseconds wait_;
    const std::shared_ptr<SegmentSplitter> splitter_;
    const StatementRunner runner_;
    const std::shared_ptr<CallbackBatcher<BoundsReads>> bounds_;
};

} // namespace

std::unique_ptr<FetchStore> make_fetch_store(const Asker& asker, const Clock& clock,
                                             std::chrono::milliseconds wait,
                                             std::shared_ptr<SegmentSplitter> splitter) {
    return std::make_unique<PgFetchStore>(asker, clock, wait, std::move(splitter));
}

} // namespace queen::store
