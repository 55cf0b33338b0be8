#include "store/fetch/pg_fetch_store.hpp"

namespace queen::store {
namespace {

const Statement kFetch{"fetch", "select * from queen.log_fetch_v1($1, $2, $3, $4, $5, $6)"};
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

Result<std::vector<LogSlice>> decode_slices(const Rows& rows, std::size_t count) {
    std::vector<LogSlice> slices(count);
    const auto read = [&slices](std::size_t index, Row& row) {
        LogSlice& slice = slices[index];
        slice.found = true;
        slice.start = row.integer(1);
        slice.end = row.integer(2) + 1;
        const auto bases = row.int8_array(3);
        const auto times = row.timestamptz_array(4);
        const auto blobs = row.bytea_array(5);
        for (std::size_t i = 0; i < std::min({bases.size(), times.size(), blobs.size()}); ++i) {
            slice.segments.push_back({bases[i], times[i], std::string(blobs[i])});
        }
    };
    return read_numbered(rows, count, read).map([&slices] { return std::move(slices); });
}

class PgFetchStore final : public FetchStore {
public:
    explicit PgFetchStore(StatementRunner runner) : runner_(std::move(runner)) {}

    void read(std::string_view tenant, std::vector<FetchEntry> entries, std::int64_t total_bytes,
              Done<std::vector<LogSlice>> done) override {
        const auto decode = [count = entries.size()](const Rows& rows) {
            return decode_slices(rows, count);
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
    const StatementRunner runner_;
};

} // namespace

std::unique_ptr<FetchStore> make_fetch_store(StatementRunner runner) {
    return std::make_unique<PgFetchStore>(std::move(runner));
}

} // namespace queen::store
