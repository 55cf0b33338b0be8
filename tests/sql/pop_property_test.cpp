// The set-based claim against the loop it replaced (loop_oracle.sql), over random states on one
// frozen clock: the same answer and the same rows afterwards (CL-11). The broken claims below are
// made from the source by replacing text, and each has to be caught at every run.
#include "sql/sql_fixture.hpp"
#include "support/paths.hpp"
#include "support/seeds.hpp"

#include <algorithm>
#include <fstream>
#include <random>
#include <sstream>

namespace queen::test {
namespace {

constexpr unsigned kSeeds = 400;

struct Case {
    std::string rows;  ///< statements that make the state
    std::string locks; ///< what another session holds meanwhile
    std::vector<SqlArg> call;
    std::string told; ///< the call, for the reader of a failure
    int pop_bytes;
};

class Random {
public:
    explicit Random(unsigned seed) : engine_(seed) {}
    int pick(int low, int high) { return std::uniform_int_distribution<int>(low, high)(engine_); }
    bool one_in(int n) { return pick(1, n) == 1; }
    template <class T>
    T of(std::initializer_list<T> values) {
        return values.begin()[pick(0, static_cast<int>(values.size()) - 1)];
    }
    template <class T>
    void shuffle(std::vector<T>& values) {
        std::ranges::shuffle(values, engine_);
    }

private:
    std::mt19937 engine_;
};

/// A time of the frozen clock's world, as an SQL expression.
std::string at(int seconds) {
    return "(timestamptz '2030-01-01 00:00:00+00' + interval '" + std::to_string(seconds) + " s')";
}

std::string id_of(const std::string& name) {
    return "(select id from queen.log_partitions where name = '" + name + "')";
}

void add_partition(Random& random, const std::string& name, Case& out) {
    const int log_start = random.of({0, 0, 3, 7});
    int last = log_start - 1;
    int bytes = 0;
    int count = 0;
    int created = random.pick(-60, -20);
    std::string segments;
    for (int left = random.of({0, 1, 1, 2, 3, 5}); left > 0; --left, ++count) {
        const int size = random.pick(1, 5);
        const int stored = random.pick(1, 30);
        created = std::min(created + random.pick(0, 15), 0);
        segments += "insert into queen.log_segments select id, " + std::to_string(last + 1) + ", " +
                    std::to_string(last + size) + ", " + at(created) +
                    ", convert_to(rpad(name || ':" + std::to_string(last + 1) + "', " +
                    std::to_string(stored) +
                    ", '.'), 'UTF8') from queen.log_partitions where "
                    "name = '" +
                    name + "'; ";
        last += size;
        bytes += stored;
    }
    out.rows += "insert into queen.log_partitions (queue_id, name, last_offset, log_start, "
                "segment_count, stored_bytes, newest_at) select id, '" +
                name + "', " + std::to_string(last) + ", " + std::to_string(log_start) + ", " +
                std::to_string(count) + ", " + std::to_string(bytes) + ", " +
                (last < 0 ? "null" : at(created)) + " from queen.queues; " + segments;
    if (random.one_in(4)) { // no cursor; somebody may be creating it
        if (random.one_in(4)) {
            out.locks +=
                "select pg_advisory_xact_lock(hashtextextended(" + id_of(name) + " || '/g', 42)); ";
        }
        return;
    }
    const int committed = random.one_in(3) ? last : random.pick(-1, last);
    const std::string lease = random.of<std::string>(
        {"null, null", "null, null", "null, null", "'w', null",
         "'other', " + at(random.pick(0, 40)), "'w', " + at(random.pick(-40, -1)),
         "null, " + at(random.pick(-5, 5))});
    out.rows += "insert into queen.log_consumers (partition_id, consumer_group, committed, "
                "worker_id, lease_expires_at, batch_end, attempt_offset, attempt_count, "
                "prior_attempt_offset, batch_retry_count, total_consumed, created_at) values (" +
                id_of(name) + ", 'g', " + std::to_string(committed) + ", " + lease + ", " +
                random.of<std::string>({"null", std::to_string(last)}) + ", " +
                random.of<std::string>({"null", std::to_string(committed + 1), "0"}) + ", " +
                std::to_string(random.pick(0, 3)) + ", 5, " + std::to_string(random.pick(0, 2)) +
                ", 7, " + at(-100) + "); ";
    if (random.one_in(5)) {
        out.locks +=
            "select from queen.log_consumers where partition_id = " + id_of(name) + " for update; ";
    }
}

Case make_case(unsigned seed) {
    Random random(seed);
    Case out;
    out.rows = "insert into queen.queues (name, lease_time, delayed_processing, window_buffer) "
               "values ('q', " +
               std::to_string(random.of({0, 30})) + ", " +
               std::to_string(random.of({0, 0, 0, 25})) + ", " +
               std::to_string(random.of({0, 0, 0, 10})) + "); ";
    if (random.one_in(2)) {
        out.rows += "insert into queen.consumer_groups_metadata (consumer_group, queue_id, "
                    "subscription_mode, subscription_timestamp, conflation) select 'g', id, "
                    "'timestamp', " +
                    at(random.pick(-70, 0)) + ", " + random.of<std::string>({"false", "true"}) +
                    " from queen.queues; ";
    }
    std::vector<std::string> names;
    for (int i = random.pick(2, 9); i > 0; --i) {
        names.push_back("p" + std::to_string(i));
        add_partition(random, names.back(), out);
    }
    if (random.one_in(15)) {
        out.locks += "select pg_advisory_xact_lock(hashtextextended((select id from queen.queues) "
                     "|| '/g', 43)); ";
    }
    for (int twice = random.pick(0, 2); twice > 0; --twice) {
        names.push_back(names[static_cast<std::size_t>(random.pick(0, 1))]);
    }
    names.push_back("nobody");
    random.shuffle(names);
    const int budget = random.of({0, 1, 2, 4, 7, 12, 100});
    const int partitions = random.of({0, 1, 1, 2, 3, 100});
    const bool auto_ack = random.one_in(3);
    const std::string mode = random.of<std::string>({"all", "new"});
    const std::string from = random.of<std::string>({"", "", "now", "2029-12-31T23:59:25Z"});
    const bool skip_window = random.one_in(4);
    const int lease = random.of({0, 45});
    const std::string queue = random.one_in(30) ? "unknown" : "q";
    const std::string conflate = random.of<std::string>({"", "", "true", "false"});
    out.pop_bytes = random.of({67108864, 67108864, 20, 45, 90});
    out.call = {queue,    "g",        names, budget, lease,       "w",
                auto_ack, partitions, mode,  from,   skip_window, conflate};
    for (const SqlArg& arg : out.call) {
        out.told += *arg.text() + " | ";
    }
    return out;
}

class PopProperty : public SqlTest {
protected:
    PopProperty() : SqlTest(Database::own), other(connect()) {
        std::ifstream file(source_path("tests/sql/loop_oracle.sql"));
        std::stringstream text;
        text << file.rdbuf();
        sql.script(text.str());
    }

    void pop_bytes(int bytes) {
        if (bytes != bytes_) {
            sql.script("create or replace function tests.pop_bytes() returns bigint language sql "
                       "immutable as 'select " +
                       std::to_string(bytes) + "::bigint'");
            bytes_ = bytes;
        }
    }

    /// Answer and rows of one of the two forms.
    std::string outcome(const std::string& schema, const Case& made) {
        sql.script("savepoint form");
        const SqlRows answer =
            sql.query("select meta, blobs, states from " + schema +
                          ".pop_list($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, "
                          "p_conflate => nullif($12, '')::boolean)",
                      made.call);
        std::string out = answer.get(0, 0) + "\n" + answer.get(0, 1) + "\n" + answer.get(0, 2);
        const SqlRows rows = sql.query("select p.name, c.* from queen.log_consumers c join "
                                       "queen.log_partitions p on p.id = c.partition_id order by "
                                       "1, 3");
        for (std::size_t row = 0; row < rows.size(); ++row) {
            out += "\n";
            for (int column = 0; column < 17; ++column) {
                out += (rows.null(row, column) ? "-" : rows.get(row, column)) + " ";
            }
        }
        sql.script("rollback to savepoint form");
        return out;
    }

    /// "" when both forms agree on the case of this seed.
    std::string difference(unsigned seed) {
        const Case made = make_case(seed);
        pop_bytes(made.pop_bytes);
        sql.script("delete from queen.log_segments; delete from queen.queues; " + made.rows);
        other.script("begin; " + made.locks);
        sql.script("begin");
        const std::string loop = outcome("oracle", made);
        const std::string set = outcome("tests", made);
        sql.script("rollback");
        other.script("rollback");
        return loop == set ? ""
                           : "seed " + std::to_string(seed) + ": " + made.told + " bytes " +
                                 std::to_string(made.pop_bytes) + "\n" + made.rows + "\n" +
                                 made.locks + "\n-- loop\n" + loop + "\n-- set\n" + set;
    }

    SqlSession other;

private:
    int bytes_ = 67108864;
};

TEST_F(PopProperty, TheSetClaimAnswersAndLeavesRowsAsTheLoopDid) {
    for_each_seed(100, kSeeds, [&](unsigned seed) { EXPECT_EQ(difference(seed), ""); });
}

// The cases are worth something only if they reach what they are meant to reach.
TEST_F(PopProperty, TheCasesReachEveryVerdictAndASecondRound) {
    int took = 0, leased = 0, skipped = 0, empty = 0, unreached = 0, several = 0;
    for (unsigned seed = 1; seed <= kSeeds; ++seed) {
        const Case made = make_case(seed);
        pop_bytes(made.pop_bytes);
        sql.script("delete from queen.log_segments; delete from queen.queues; " + made.rows);
        other.script("begin; " + made.locks);
        sql.script("begin");
        const std::string got =
            sql.one("select string_agg(s ->> 's' || coalesce(s ->> 'leftMs', ''), ' ') || ' / ' || "
                    "jsonb_array_length(b.meta -> 'partitions') || case when "
                    "jsonb_array_length(b.states) < (select count(distinct n) from "
                    "unnest($3::text[]) n) then ' unreached' else '' end "
                    "from tests.pop_list($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, "
                    "p_conflate => nullif($12, '')::boolean) b, "
                    "jsonb_array_elements(b.states) s group by b.meta, b.states",
                    made.call);
        sql.script("rollback");
        other.script("rollback");
        const auto has = [&](const char* text) { return got.find(text) != std::string::npos; };
        took += has("took");
        leased += has("leased");
        skipped += has("leased250 ");
        empty += has("empty");
        unreached += has("unreached");
        several += !has("/ 0") && !has("/ 1");
    }
    for (const int count : {took, leased, skipped, empty, unreached, several}) {
        EXPECT_GT(count, 20) << took << " " << leased << " " << skipped << " " << empty << " "
                             << unreached << " " << several;
    }
}

struct Broken {
    const char* what;
    const char* function;
    const char* from;
    const char* to;
};

class BrokenClaim : public PopProperty, public ::testing::WithParamInterface<Broken> {};

TEST_P(BrokenClaim, IsCaught) {
    expect_caught({GetParam().function, GetParam().from, GetParam().to}, kSeeds,
                  [&](unsigned seed) {
                      try {
                          return !difference(seed).empty();
                      } catch (const SqlError&) {
                          return true;
                      }
                  });
}

INSTANTIATE_TEST_SUITE_P(
    Claims, BrokenClaim,
    ::testing::Values(
        Broken{"TakesMoreThanTheBudget", "_batch", "least(g.end_offset, p_start + p_messages - 1)",
               "g.end_offset"},
        Broken{"ForgetsTheHeadProbe", "_next_segment", "h.end_offset >= p_offset", "false"},
        Broken{"DeliversWhatTheDelayWithholds", "_batch", "AND g.created_at <= p_due", ""},
        Broken{"IgnoresTheWindow", "_claim_target", "p_skip_window OR", "true OR"},
        Broken{"SealsPastSegments", "_visit_candidates", "AND h.base_offset IS NULL",
               "AND b.messages IS NULL"},
        Broken{"SealsNothing", "_claim_batches", "IF v_visits.emptied IS NOT NULL", "IF false"},
        Broken{"CallsWhatIsLockedEmpty", "_visit_candidates",
               "OR t.pending AND k.committed IS NULL", ""},
        Broken{"HonoursExpiredLeases", "_claim_target",
               "WHEN queen._is_live(c.lease_expires_at, p_now)", "WHEN true"},
        Broken{"GivesVerdictsBeyondItsReach", "_visit_candidates", "AND w.messages > 0", ""},
        Broken{"IgnoresThePartitionLimit", "_visit_candidates", "AND w.partitions > 0", ""},
        Broken{"IgnoresTheByteBound", "_batch", "s.total <= p_bytes", "true"},
        Broken{"CountsEachDeliveryAsANewAttempt", "_next_attempt", "ELSE 1 END",
               "ELSE p_attempt_count + 1 END"}),
    [](const auto& info) { return std::string(info.param.what); });

} // namespace
} // namespace queen::test
