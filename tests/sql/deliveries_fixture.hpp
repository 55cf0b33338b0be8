// Helpers for the tests of per-message delivery, on queue "q" and group "g".
#pragma once
#include "sql/sql_fixture.hpp"

#include <string>
#include <vector>

namespace queen::test {

class DeliveryTest : public SqlTest {
protected:
    using SqlTest::SqlTest;
    using Strings = std::vector<std::string>;

    /// One pop for each worker, in one statement. Every pop names the same partitions.
    struct Pops {
        Strings workers = {"w"};
        int messages = 100;
        int lease = 60;
        Strings partitions = {"p"};
        std::string group = "g";
        bool auto_ack = false;
        int bytes = 1 << 20;
    };

    static constexpr const char* kClaim = R"(tests.claims(
        array(select tests.pop($3, ($1::text[])[i], $4, 0, $6, $7, $5, (i - 1) * size + 1, i * size)
              from generate_subscripts($1::text[], 1) i, cardinality($2::text[]) size),
        array(select ('q', p)::queen.candidate
              from unnest($1::text[]) w, unnest($2::text[]) with ordinality u (p, n) order by w, n)))";

    static std::vector<SqlArg> arguments(const Pops& pops) {
        return {pops.workers, pops.partitions, pops.group,   pops.messages,
                pops.bytes,   pops.lease,      pops.auto_ack};
    }

    /// The messages of the claim, each as a row of tests.claim_row with the offset `o`.
    static std::string claimed_messages() {
        return std::string("unnest(") + kClaim +
               ") c, queen._each(coalesce(c.offsets, queen._span(c.batch_start, c.batch_end))) e "
               "(o)";
    }

    /// The result of the claim: "worker:first-last#attempt", with "!" if exhausted, or
    /// "worker:verdict(ms)".
    static std::string claim_query() {
        return std::string(R"(select ($1::text[])[pop] || ':' || case
            when attempt is not null then lower(r) || '-' || upper(r) - 1 || '#'
                || attempt || case verdict when 'exhausted' then '!' else '' end
            when verdict = 'empty' then 'empty' else verdict || '(' || lease_ms || ')' end
            from (select pop, candidate, verdict, attempt, lease_ms,
                         range_agg(coalesce(offsets, queen._span(batch_start, batch_end))) as offsets
                  from unnest()") +
               kClaim + R"() group by 1, 2, 3, 4, 5) c
            left join unnest(offsets) r on true order by candidate, lower(r))";
    }
    std::string take(const Pops& pops) {
        return sql.query(claim_query(), arguments(pops)).column(0);
    }

    /// Pushes messages "m<offset>" as one segment.
    void fill(int first, int count, const std::string& partition = "p") {
        Strings ids;
        for (int i = first; i < first + count; ++i) {
            ids.push_back("m" + std::to_string(i));
        }
        push("q", partition, ids);
    }

    struct Ack {
        std::int64_t offset;
        std::string status = "completed";
        std::string worker = "w";
        std::int64_t delay = -1;
        bool by_id = false;
    };

    /// The outcome or the error. It brings the message, in case it becomes a dead letter.
    std::string settle(const Ack& what) { return settle_together({what}).at(0); }

    /// Sends the acks of several consumers of one partition in one statement.
    Strings settle_together(const std::vector<Ack>& acks) {
        const std::string id = pid();
        std::vector<std::int64_t> offsets;
        const std::string array = sql_array("queen.ack_v2", acks, [&](const Ack& one) {
            offsets.push_back(one.offset);
            return sql_row("queen._new_ack",
                           {kTenant, id, "g", one.worker, one.status, offsets.size(),
                            hash("m" + std::to_string(one.offset)),
                            one.by_id ? nullptr : SqlArg(one.offset), "oops",
                            one.delay == -1 ? nullptr : SqlArg(one.delay)});
        });
        const auto rows = sql.query("select coalesce(error, outcomes[1]) from queen.log_ack_v3(" +
                                        array + R"(, true,
                 array(select distinct row($1, o, $1, 'm' || o, $1, '', 'x', false, now())::queen.failed_message
                       from unnest($2::bigint[]) o), true) order by n)",
                                    {id, offsets});
        Strings outcomes;
        for (std::size_t i = 0; i < rows.size(); ++i) {
            outcomes.push_back(rows.get(i, 0));
        }
        return outcomes;
    }

    /// "pending/processing/ready/delayed"
    std::string depth(const SqlArg& group = "g") {
        return sql.one("select concat_ws('/', d -> 'pending', d -> 'processing', d -> 'ready', "
                       "d -> 'delayed') from queen.log_queue_depth_v1('q', $1) d",
                       {group});
    }
    std::string unfinished() {
        return sql.query("select \"offset\" from tests.deliveries() order by 1").column(0);
    }
    bool pending() { return sql.yes("select queen.log_partition_has_pending_v1('q', 'p', 'g')"); }

    /// Runs a purge to its end, and returns the number of messages.
    std::int64_t purge(int rows_per_step = 2000) {
        std::int64_t messages = 0;
        SqlArg until = nullptr;
        SqlArg next = nullptr;
        do {
            const auto step = sql.query("select messages, until, next "
                                        "from queen.purge_step($1, 'q', $2, $3, $4)",
                                        {kTenant, until, next, rows_per_step});
            messages += step.integer(0, 0);
            until = step.get(0, 1);
            next = step.null(0, 2) ? SqlArg(nullptr) : SqlArg(step.get(0, 2));
        } while (next.text());
        return messages;
    }
};

} // namespace queen::test
