// Brokers with dedup caches get the same results from the database as a model without a cache.
// QUEEN_BREAK names a condition that is left out of the SQL; the property must then fail.
#include "base/text/text.hpp"
#include "sql/dedup_world.hpp"
#include "sql/property_session.hpp"

#include <sstream>

namespace queen::test::dedup_property {
namespace {

using broker::AppendMode;
using broker::PushOutcome;
using broker::PushSegment;

// Leaving out the id alone changes nothing here, since no two segments bear one stamp: that both
// are asked for is tested in push_vouch_test.cpp.
const Breaks kBreaks{
    {"from", {"s.range_from < p_lowest", "true"}},
    {"end", {"greatest(v_upto, p_lowest - 1)", "v_last"}},
    {"stamp", {"(s.range_upto, s.range_at)", "(s.range_upto, p.newest_at)"}},
    {"suspects", {"v_suspects * '{[0,)}' + v_below.compare", "v_below.compare"}},
    {"index", {"coalesce(range_agg(m.suspects), '{}') *", "'{}'::int8multirange *"}},
};

SqlSession& session() {
    static SqlSession session = property_session(kBreaks, "epoch", "1 microsecond");
    return session;
}

class SqlDatabase final : public broker::DedupDatabase {
public:
    SqlDatabase() {
        session().script("create or replace function queen._dedup_page() returns integer language "
                         "sql immutable as 'select 4'");
        session().script("delete from queen.log_dedup_runs; delete from queen.log_dedup_index");
        remove();
    }

    PushOutcome push(const PushSegment& segment, AppendMode mode) override {
        using Status = PushOutcome::Status;
        const auto& range = segment.verified.value();
        std::vector<std::string> suspects(range.cache_full ? 1 : 0, "-1");
        for (const auto offset : range.suspects) {
            suspects.push_back(std::to_string(offset.value()));
        }
        const auto row =
            session().query(R"(
            select status, partition_id, base_offset, (extract(epoch from created_at) * 1e6)::bigint,
                   dedup_window, trusted, tip, coalesce(extract(epoch from tip_at) * 1e6, 0)::bigint,
                   encode(coalesce(above, ''), 'hex'), encode(coalesce(below, ''), 'hex'),
                   (select coalesce(string_agg(i || ' ' || o, ' '), '')
                    from unnest(frames, offsets) d (i, o))
            from unnest(queen.log_append_v3(array[tests.segment(
                'q', 'p', $2, 'x', false, $1, $9, $3, $4, $5,
                timestamptz 'epoch' + $6::bigint * interval '1 microsecond',
                (select coalesce(range_agg(int8range(nullif(s, -1), s + 1)), '{}')::text
                 from unnest($7::bigint[]) s))], $8, null)))",
                            {segment.tenant, "\\x" + to_hex(segment.hashes),
                             to_string(range.partition_id), range.from.value(), range.upto.value(),
                             std::int64_t{range.at.time_since_epoch().count()}, suspects,
                             mode == AppendMode::waiting, segment.generated_ids ? -2 : -1});
        if (row.size() == 0) {
            return {.status = Status::locked};
        }
        const auto time = [&](int column) {
            return WallTime{std::chrono::microseconds(row.integer(0, column))};
        };
        PushOutcome out{.status = row.get(0, 0) == "queued"      ? Status::queued
                                  : row.get(0, 0) == "duplicate" ? Status::duplicate
                                                                 : Status::deferred,
                        .partition_id = *parse_uuid(row.get(0, 1)),
                        .base = Offset{row.integer(0, 2)},
                        .created_at = time(3),
                        .window = std::chrono::seconds(row.integer(0, 4)),
                        .update = {row.get(0, 5) == "t", Offset{row.integer(0, 6)}, time(7),
                                   *from_hex(row.get(0, 8)), *from_hex(row.get(0, 9))}};
        std::istringstream repeats(row.get(0, 10));
        for (std::int64_t i = 0, offset = 0; repeats >> i >> offset;) {
            out.repeats.push_back({static_cast<std::uint32_t>(i), Offset{offset}});
        }
        return out;
    }
    void clock(std::chrono::microseconds now) override {
        session().query("select set_config('test.now', $1, false)", {std::to_string(now.count())});
    }
    void window(std::chrono::seconds window) override {
        window_ = window;
        session().query("select queen.configure_queue_v1('q', jsonb_build_object("
                        "'dedupWindowSeconds', $1::int))",
                        {std::int64_t{window.count()}});
    }
    void remove() override {
        session().query("select queen.delete_queue_v1($1, 'q')", {kDefaultTenant});
        window(window_);
    }
    void purge(std::chrono::microseconds before) override {
        for (const std::string table : {"log_segments", "log_txns"}) {
            session().query("delete from queen." + table +
                                " where created_at < timestamptz 'epoch' + "
                                "$1::bigint * interval '1 microsecond'",
                            {std::int64_t{before.count()}});
        }
        session().script("update queen.log_partitions p set txns_start = coalesce((select "
                         "min(base_offset) from tests.hash_rows()), p.last_offset + 1)");
        // From now on, the window lies in both tables.
        session().script("select tests.separate_hashes((txns_start + last_offset) / 2) "
                         "from queen.log_partitions");
        session().script("select queen.log_purge_dedup_index_v1(2) from generate_series(1, 2)");
    }
    void set_back() override {
        session().script(
            "update queen.log_dedup_runs set partition_id = null where offsets @> (select "
            "max(end_offset) from queen.log_segments); "
            "delete from queen.log_txns where base_offset = (select max(base_offset) from "
            "queen.log_segments having count(*) > 1); "
            "delete from queen.log_segments where base_offset = (select max(base_offset) from "
            "queen.log_segments having count(*) > 1); "
            "update queen.log_partitions p set last_offset = t.end_offset, newest_at = "
            "t.created_at "
            "from (select * from queen.log_segments order by base_offset desc limit 1) t");
    }

private:
    std::chrono::seconds window_{6};
};

RC_GTEST_PROP(DedupSql, F13_TheProceduresAnswerAVouchedPushLikeAnUnvouchedOne, ()) {
    SqlDatabase database;
    broker::DedupWorld world(database);
    for (const auto& step :
         *rc::gen::container<std::vector<broker::DedupStep>>(broker::dedup_step())) {
        world.run(step);
    }
    world.end();
}

RC_GTEST_PROP(DedupSql, OrdinaryTrafficNeverInvalidatesARange, ()) {
    SqlDatabase database;
    broker::DedupWorld world(database);
    const auto ordinary =
        rc::gen::suchThat(broker::dedup_step(), [](const broker::DedupStep& step) {
            return step.kind < broker::DedupStep::widen;
        });
    for (const auto& step : *rc::gen::container<std::vector<broker::DedupStep>>(ordinary)) {
        world.run(step);
    }
    world.end();
    for (const auto& broker : world.brokers) {
        RC_ASSERT(broker->cache.stats().disbelieved == 0u);
    }
}

} // namespace
} // namespace queen::test::dedup_property
