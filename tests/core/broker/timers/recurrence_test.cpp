#include "base/text/text.hpp"
#include "core/broker/timers/sweeper_fixture.hpp"

#include <set>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;

/// The database's clock moves only on request.
class Recurrence : public SweeperOnDatabase {
protected:
    Recurrence() { set_clock("2030-01-01 00:00Z"); }
    ~Recurrence() override { database_.sql(real_clock_); }

    void set_clock(const std::string& time) {
        database_.sql("create or replace function queen._clock() returns timestamptz language sql "
                      "as $$ select timestamptz '" +
                      time + "' $$");
    }
    static TimerOp every(std::chrono::milliseconds period) {
        TimerOp op = timer("k");
        op.every = period;
        return op;
    }
    static TimerOp cron(std::string_view expression, std::string zone = "UTC") {
        TimerOp op = timer("k");
        op.cron = parse_cron(expression).value();
        op.timezone = std::move(zone);
        return op;
    }
    TimerVerdict::Kind apply(TimerOp op) {
        const test::Started applied(timers_.apply(kDefaultTenant, "", std::span(&op, 1)));
        database_.complete_all();
        return applied.result().value().at(0).kind;
    }
    std::string column(const std::string& expression) {
        return database_.sql("select " + expression + " from queen.log_timers");
    }
    /// In UTC.
    std::string due() {
        return column("to_char(deliver_at at time zone 'UTC', 'YYYY-MM-DD HH24:MI')");
    }

    /// Sets a timer at `now`, and fires it each time that it is due.
    std::vector<std::string> occurrences(TimerOp op, const std::string& now, int count) {
        database_.sql("delete from queen.log_timers");
        set_clock(now + "Z");
        apply(std::move(op));
        std::vector<std::string> times;
        for (int i = 0; i < count; ++i) {
            times.push_back(due());
            set_clock(times.back() + "Z");
            run_cycles(1);
        }
        return times;
    }

    const std::string real_clock_ =
        database_.sql("select pg_get_functiondef('queen._clock'::regproc)");
};

TEST_F(Recurrence, EachOccurrenceFiresOnceAcrossBrokersWithItsOwnIds) {
    apply(every(1h));
    Firer other(services());
    std::set<std::string> ids;
    for (const std::string hour : {"01", "02", "03"}) {
        EXPECT_EQ(column("txn"), "t-k@2030-01-01T" + hour + ":00:00.000Z");
        ids.insert(column("message_id"));
        set_clock("2030-01-01 " + hour + ":00:07Z");
        other.start_cycle();
        run_cycles(2);
    }
    EXPECT_EQ(stored(), "3");
    EXPECT_EQ(ids.size(), 3U);
    EXPECT_THAT(ids, testing::Each(testing::MatchesRegex(".{14}7.{4}[89ab].{16}")));
}

TEST_F(Recurrence, ABrokerWhoseLeaseEndedCannotFireTheOccurrenceAgain) {
    apply(every(1h));
    set_clock("2030-01-01 01:00Z");
    Firer slow(services());
    slow.start_cycle();
    database_.complete("timers_due");
    database_.commit("timers_claim");
    set_clock("2030-01-01 01:01Z");
    database_.sql(
        "select count(*) from queen.log_timers_claim_v1(-1, 30000, 1, 1) c, "
        "queen.log_timers_fire_v1(array[c.tenant_id], array[c.queue], array[c.partition], '{1}', "
        "array[decode(md5(c.txn), 'hex')], '{x}', '{1}', array[c.timer_key], "
        "array[c.claim_token])");
    database_.complete_all();
    EXPECT_EQ(metrics_.stale.value(), 1U);
    EXPECT_EQ(stored(), "1");
    EXPECT_EQ(due(), "2030-01-01 02:00");
}

TEST_F(Recurrence, AfterAnOutageOnlyTheFirstAndThoseOfTheLastMinuteFire) {
    apply(every(20s));
    set_clock("2030-01-05 00:00:05Z");
    run_cycles(6);
    EXPECT_EQ(stored(), "4") << "the first, 23:59:20, 23:59:40 and 00:00:00";
    EXPECT_EQ(column("txn"), "t-k@2030-01-05T00:00:20.000Z");
}

TEST_F(Recurrence, AStartAlignsThePeriodsAndThePastDoesNotFire) {
    TimerOp op = every(1h);
    op.at = parse_time("2020-01-01T00:10Z");
    EXPECT_THAT(occurrences(op, "2030-01-01 05:30", 2),
                ElementsAre("2030-01-01 06:10", "2030-01-01 07:10"));
    op.at = parse_time("2030-02-01T00:10Z");
    EXPECT_THAT(occurrences(op, "2030-01-01 05:30", 1), ElementsAre("2030-02-01 00:10"));
    op = cron("@daily");
    op.delay = 48h;
    EXPECT_THAT(occurrences(op, "2030-01-01 05:30", 1), ElementsAre("2030-01-04 00:00"));
}

TEST_F(Recurrence, SettingTheSameRecurrenceAgainKeepsTheNextOccurrence) {
    TimerOp anchored = every(1h);
    anchored.at = parse_time("2020-01-01T00:00Z");
    for (const TimerOp& op : {every(1h), anchored, cron("@hourly")}) {
        occurrences(op, "2030-01-01 00:00", 0);
        const std::string first = due();
        for (const char* now : {"2030-01-01 00:00Z", "2030-01-01 00:30Z", "2030-01-01 07:30Z"}) {
            set_clock(now);
            EXPECT_EQ(apply(op), TimerVerdict::Kind::rescheduled);
            EXPECT_EQ(due(), first);
        }
    }
    apply(every(2h));
    EXPECT_EQ(due(), "2030-01-01 09:30");
    apply(timer("k"));
    run_cycles(1);
    EXPECT_EQ(waiting(), "") << "its replacement does not recur";
}

TEST_F(Recurrence, AClaimedTimerCanBeCancelled) {
    apply(every(1h));
    set_clock("2030-01-01 01:00Z");
    firer_.start_cycle();
    database_.complete("timers_due");
    database_.complete("timers_claim");
    TimerOp cancel = timer("k");
    cancel.kind = TimerOp::Kind::cancel;
    const test::Started cancelled(timers_.apply(kDefaultTenant, "", std::span(&cancel, 1)));
    database_.complete("timers_apply");
    database_.complete_all();
    EXPECT_EQ(cancelled.result().value().at(0).kind, TimerVerdict::Kind::cancelled);
    EXPECT_EQ(stored(), "0");
    EXPECT_EQ(waiting(), "");
}

TEST_F(Recurrence, ADeadLetteredOccurrenceDoesNotEndTheSeries) {
    apply(every(1h));
    set_clock("2030-01-01 01:00Z");
    fail_appends("22023");
    run_cycles(5);
    EXPECT_EQ(database_.sql("select transaction_id from queen.log_dlq"),
              "t-k@2030-01-01T01:00:00.000Z");
    EXPECT_EQ(due(), "2030-01-01 02:00");
    EXPECT_EQ(column("attempts"), "0");
}

TEST_F(Recurrence, AZoneThatIsNoLongerKnownIsLookedForEveryMinute) {
    apply(cron("@daily", "Asia/Tokyo"));
    database_.sql(R"(update queen.log_timers set recurrence['timezone'] = '"Asia/Gone"')");
    set_clock("2030-01-01 15:00Z");
    run_cycles(1);
    EXPECT_EQ(due(), "2030-01-01 15:01");
    EXPECT_EQ(column("last_error"), "unknown time zone");
}

TEST_F(Recurrence, CronFollowsTheCalendar) {
    EXPECT_THAT(occurrences(cron("0 0 29 2 *"), "2093-01-01 00:00", 2),
                ElementsAre("2096-02-29 00:00", "2104-02-29 00:00"));
    EXPECT_THAT(occurrences(cron("59 23 13 * fri"), "2030-01-10 00:00", 3),
                ElementsAre("2030-01-11 23:59", "2030-01-13 23:59", "2030-01-18 23:59"));
    EXPECT_THAT(occurrences(cron("0 0 */2 * fri"), "2030-01-01 00:00", 2),
                ElementsAre("2030-01-11 00:00", "2030-01-25 00:00"));
}

// In Rome, 02:00 becomes 03:00 on 31 March 2030, and 03:00 becomes 02:00 on 27 October, at 01:00
// UTC.
TEST_F(Recurrence, ASkippedOrRepeatedLocalTimeFiresOnce) {
    const TimerOp nightly = cron("30 2 * * *", "Europe/Rome");
    EXPECT_THAT(occurrences(nightly, "2030-03-30 00:00", 3),
                ElementsAre("2030-03-30 01:30", "2030-03-31 01:30", "2030-04-01 00:30"));
    EXPECT_THAT(occurrences(nightly, "2030-10-26 00:00", 3),
                ElementsAre("2030-10-26 00:30", "2030-10-27 00:30", "2030-10-28 01:30"));
    EXPECT_THAT(occurrences(cron("30 * * * *", "Europe/Rome"), "2030-10-27 00:00", 3),
                ElementsAre("2030-10-27 00:30", "2030-10-27 01:30", "2030-10-27 02:30"));
}

// The model tests every fifth minute. The changes are of an hour, half an hour, at midnight and of
// a day.
TEST_F(Recurrence, CronAgreesWithAModelAroundChangesOfTheClocks) {
    for (const auto& [zone, day] :
         std::vector<std::pair<std::string, std::string>>{{"America/New_York", "2021-03-14"},
                                                          {"Europe/Dublin", "2021-10-31"},
                                                          {"Australia/Lord_Howe", "2021-04-04"},
                                                          {"Australia/Lord_Howe", "2021-10-03"},
                                                          {"America/Sao_Paulo", "2018-02-18"},
                                                          {"America/Sao_Paulo", "2018-11-04"},
                                                          {"Pacific/Apia", "2011-12-30"}}) {
        for (const char* expression : {"15,40 0-3,23 * * *", "0,45 * * * *", "30 1 * * *"}) {
            apply(cron(expression, zone));
            EXPECT_EQ(database_.sql(R"sql(
                with recursive test as materialized (
                    select recurrence as rule, recurrence ->> 'timezone' as zone,
                           (recurrence -> 'hours')::bigint as hours, (recurrence -> 'minutes')::bigint as minutes,
                           timestamptz ')sql" +
                                    day + R"sql( 00:00Z' as day from queen.log_timers),
                locals as (
                    select l, l at time zone zone as shifted, hours from test,
                    generate_series((day at time zone 'UTC') - '3 days'::interval, (day at time zone 'UTC') + '3 days', '5 min') l
                    where (hours >> date_part('hour', l)::int) & (minutes >> date_part('minute', l)::int) & 1 = 1),
                instants as (
                    select t, t at time zone zone as l from test, generate_series(day - '96 h'::interval, day + '96 h', '5 min') t),
                model as (
                    select coalesce(min(t), shifted) as t from locals left join instants using (l) group by l, shifted
                    union select t from locals join instants using (l) where hours = (1 << 24) - 1),
                actual (t) as (
                    select day - '24 h'::interval from test
                    union all select queen._cron_after(rule, zone, t) from actual, test where t < day + '24 h')
                select (array(select t from actual order by t offset 1) =
                        array(select t from model where t > (select min(t) from actual) and t <= (select max(t) from actual) order by t))::text
            )sql"),
                      "true")
                << expression << " in " << zone << " on " << day;
        }
    }
}

} // namespace
} // namespace queen::broker
