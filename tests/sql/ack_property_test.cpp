// One partition and one group: any order of pushes, pops, acks, expiries and moved cursors, against
// a model in memory. Over the procedures as they are, and over broken ones: QUEEN_BREAK names what
// is wrong with them.
#include "base/text/text.hpp"
#include "model/hash.hpp"
#include "model/names.hpp"
#include "sql/ack_model.hpp"
#include "sql/property_session.hpp"
#include "sql/sql_fixture.hpp"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <variant>
#include <vector>

namespace queen::test::ack_property {
namespace {

const Breaks kBreaks{
    {"clamp", {"least(v_completed, v_nack.pos - 1)", "v_completed"}},
    {"gap", {" OR queen._follows_unmentioned(o_plan, v_nack.pos)", ""}},
    {"retry_charges", {"IF v_nack.status = 'retry' OR ", "IF "}},
    {"tie", {"'{dlq,failed,retry}'", "'{failed,dlq,retry}'"}},
    {"budget", {"WHEN p_plan.passed OR p_plan.target >= p_cursor.retry_offset", "WHEN false"}},
    {"fresh", {"OR s.committed >= least(c.batch_end, c.retry_offset) THEN 0", "THEN 0"}},
    {"charged_head", {"ELSE c.retry_offset END)", "ELSE NULL::bigint END)"}},
    {"expired",
     {"boolean := queen._is_leased(p_cursor, v_now)", "boolean := p_cursor.batch_end IS NOT NULL"}},
    {"owner", {"AND NOT (p_held AND p_cursor.worker_id = v_lease)", "AND NOT p_held"}},
    {"half_done", {"IF v_plan.missing OR ", "IF "}},
    {"unasked", {"missing := o_plan.missing OR NOT v_nack.available", "missing := false"}},
    {"stays", {"rejected := v_nack.pos;\n            EXIT;", "rejected := v_nack.pos;"}},
    {"delay", {"WHEN p_delayed THEN p_plan.charge IS NOT NULL", "WHEN p_delayed THEN true"}},
    {"undelayed", {"WHEN s.release THEN s.hold", "WHEN s.release THEN NULL"}},
    {"attempt", {"THEN s.committed + 1 END", "THEN s.committed END"}},
    {"run_begun", {"p_cursor.committed < p_first AND p_last", "p_last"}},
    {"run_expired",
     {"SELECT queen._is_leased_by(p_cursor, p_worker, p_now)",
      "SELECT p_cursor.worker_id = p_worker"}},
    {"run_implied", {"CASE WHEN bool_or(k.open < a.first)", "CASE WHEN false"}},
    {"handed_back", {"attempt_count = c.prior_attempt_count,", "attempt_count = c.attempt_count,"}},
};

SqlSession& session() {
    static SqlSession session = property_session(kBreaks, "epoch");
    return session;
}

/// The model and the database, one step at a time.
class World {
public:
    World() {
        session().query("select queen.delete_queue_v1($1, 'q')", {std::string(kDefaultTenant)});
        clock(0);
        run(Settings{3, 0, true});
        run(Push{4});
        partition_ = session().one("select id from queen.log_partitions");
    }

    void run(const Step& step) {
        std::visit([this](const auto& s) { this->act(s); }, step);
        RC_ASSERT(row() == (model_.known ? model_.row() : ""));
        // Rows of one moment have no order of their own.
        RC_ASSERT(session().one("select coalesce(string_agg(l, ' ' order by l), '') from (select "
                                "\"offset\" || 'x' || retry_count as l from queen.log_dlq) l") ==
                  sorted(model_.letters));
    }

    /// Completes a run with _complete and with _ack, and takes both back. The first applies
    /// exactly the runs that the lease holds, and then has the same result and leaves the same row.
    void compare_run(int from_cursor, int length, Who who, bool once) {
        const std::int64_t first = std::max<std::int64_t>(model_.committed + from_cursor, 0);
        const std::int64_t last = first + length - 1;
        const std::string by = worker(who).value_or("");
        const auto effect = [&](const std::string& call) {
            session().script("begin");
            auto result = session().one(
                "select coalesce(string_agg(concat_ws(' ', queue, partition, completed, conflated, "
                "released, covered, freed), ''), '') from " +
                    call,
                {kDefaultTenant, partition_, by, first, last, once});
            if (!result.empty()) {
                result += session().one("select c::text from queen.log_consumers c");
                result += session().one("select coalesce(string_agg(i::text, '' order by "
                                        "i.last_offset), '') from queen.log_implied i");
            }
            session().script("rollback");
            return result;
        };
        const auto lean =
            effect("unnest(queen._complete(array[tests.completion($2, 'g', $3, $4, $5, "
                   "$1)], queen._clock())) where $6::bool is not null");
        const bool holds = model_.held() && model_.worker == by && first > model_.committed &&
                           last <= model_.batch_end;
        RC_ASSERT(lean.empty() != holds);
        if (holds) {
            RC_ASSERT(lean ==
                      effect("queen._ack(array(select queen._new_ack($1, $2, 'g', $3, 'completed', "
                             "p_offset => o) from generate_series($4::bigint, $5) "
                             "o), '{}', false, $6)"));
        }
    }

private:
    static std::string row() {
        return session().one(
            "select concat_ws(' ', committed, coalesce(batch_end::text, '-'), "
            "coalesce('''' || worker_id || '''', '-'), "
            "coalesce(extract(epoch from lease_expires_at)::bigint::text, '-'), "
            "batch_retry_count || '@' || coalesce(retry_offset::text, '-'), "
            "attempt_count || '@' || coalesce(attempt_offset::text, '-'), "
            "prior_attempt_count || '@' || coalesce(prior_attempt_offset::text, '-'), "
            "total_consumed) from queen.log_consumers");
    }

    void clock(int now) {
        model_.now = now;
        session().query("select set_config('test.now', $1, false)", {std::to_string(now)});
    }

    /// Null: lease-less.
    std::optional<std::string> worker(Who who) const {
        switch (who) {
        case Who::holder:
            return holder_;
        case Who::nobody:
            return std::nullopt;
        case Who::stranger:
            return "x";
        }
        return std::nullopt;
    }

    void act(const Push& push) {
        std::string hashes = "\\x";
        for (int i = 0; i < push.messages; ++i) {
            hashes += to_hex(hash_transaction_id("m" + std::to_string(model_.messages++)).view());
        }
        session().query("select tests.push_one('q', 'p', $1, $2, -1, 'x')",
                        {push.messages, hashes});
    }

    void act(const Take& take) {
        const auto by = "w" + std::to_string(++pops_);
        const auto taken = model_.pop(take, by);
        if (taken > 0 && !take.auto_ack) {
            holder_ = by;
        }
        RC_ASSERT(
            session().integer("select coalesce(sum((claim).messages), 0) from tests.claim('q', "
                              "'g', '{p}', $1, $2, $3, $4) where (claim).verdict = 'took'",
                              {take.budget, take.lease, by, take.auto_ack}) == taken);
    }

    void act(const Vector& vector) {
        if (vector.items.empty()) {
            return;
        }
        std::vector<std::pair<std::int64_t, Word>> items;
        const auto by = worker(vector.who);
        std::vector<std::string> acks;
        for (const auto& [at, word] : vector.items) {
            const auto offset = std::clamp<std::int64_t>(model_.committed + at, 0, model_.messages);
            items.emplace_back(offset, word);
            acks.push_back(
                sql_row("queen._new_ack", {nullptr, partition_, "g", by.value_or(""), text_of(word),
                                           1, hash("m" + std::to_string(offset))}));
        }
        const auto before = row();
        const auto want = model_.ack(items, by, vector.unbrought);
        auto got = ack(acks, {}, false);
        for (int rounds = 0; got.get(0, 1) != ""; ++rounds) {
            RC_ASSERT(rounds < 2);
            RC_ASSERT(row() == before); // asking changes nothing
            Offsets asked;
            for (const auto& offset : split(got.get(0, 1))) {
                asked.push_back(std::stoll(offset));
            }
            const auto missing = static_cast<std::size_t>(vector.unbrought);
            const bool last = vector.unbrought >= 0 && missing < asked.size();
            if (last) {
                asked.erase(asked.begin() + static_cast<std::ptrdiff_t>(missing));
            } else {
                Offsets due = want.late;
                due.insert(due.end(), want.letters.begin(), want.letters.end());
                RC_ASSERT(asked == due);
            }
            got = ack(acks, asked, last);
        }
        RC_ASSERT(got.get(0, 0) == show(want));
    }

    static std::string show(const Model::Answer& want) {
        if (!want.error.empty()) {
            return want.error;
        }
        const auto flag = [](bool is) { return std::string(is ? " true" : " false"); };
        const auto list = [](const Offsets& all) {
            std::string text;
            for (const auto one : all) {
                text += (text.empty() ? "" : ", ") + std::to_string(one);
            }
            return " [" + text + "]";
        };
        return std::to_string(want.acked) + " " +
               (want.head == kNone ? "-" : std::to_string(want.head)) +
               flag(!want.letters.empty() || !want.rejected.empty()) + flag(want.dropped) +
               flag(want.released) + flag(want.freed) + flag(want.covered) + list(want.letters) +
               list(want.rejected) + " " + std::to_string(want.noop) + " " +
               std::to_string(want.stale) + " " + std::to_string(want.unresolved);
    }

    SqlRows ack(const std::vector<std::string>& acks, const Offsets& letters, bool last) {
        return session().query(
            "select case when (a ->> 'ok')::bool then concat_ws(' ', a ->> 'acked', "
            "coalesce(a ->> 'off', '-'), a ->> 'dlq', a ->> 'dropped', a ->> 'leaseReleased', "
            "a ->> 'freed', a ->> 'covered', a ->> 'filed', a ->> 'rejectedItems', "
            "jsonb_array_length(a -> 'noopHashes'), jsonb_array_length(a -> 'staleHashes'), "
            "jsonb_array_length(a -> 'unresolvedHashes')) else a ->> 'error' end, "
            "translate(a ->> 'letters', '[],', '') "
            "from tests.ack_by_hash(" +
                sql_array("queen.ack_v2", acks) +
                ", array(select row($1, o, gen_random_uuid(), 'm' || o, gen_random_uuid(), '', "
                "'1', false, queen._clock())::queen.failed_message from unnest($2::bigint[]) o), "
                "$3) a",
            {partition_, letters, last});
    }

    /// The words of a text that ends in a blank, or "", in the order of the database.
    static std::string sorted(const std::string& text) {
        return session().one("select coalesce(string_agg(w, ' ' order by w), '') from "
                             "unnest(string_to_array(rtrim($1), ' ')) w",
                             {text});
    }

    static std::vector<std::string> split(const std::string& text) {
        std::vector<std::string> parts{""};
        for (const char c : text) {
            if (c == ' ') {
                parts.emplace_back();
            } else {
                parts.back() += c;
            }
        }
        return parts;
    }

    void act(const Wait& wait) { clock(model_.now + wait.seconds); }

    // As the seek of a group: lease, budget and attempts go with the place they were for.
    void act(const Seek& seek) {
        const auto to =
            std::clamp<std::int64_t>(model_.committed - seek.back, -1, model_.messages - 1);
        if (model_.known) {
            model_.seek(to);
        }
        session().query(
            "update queen.log_consumers set committed = $1, batch_end = null, worker_id = null, "
            "lease_expires_at = null, lease_acquired_at = null, batch_retry_count = 0, "
            "retry_offset = null, attempt_offset = null, attempt_count = 0, "
            "prior_attempt_offset = null, prior_attempt_count = 0",
            {to});
        session().script("delete from queen.log_implied");
    }

    void act(const Settings& settings) {
        model_.retries = settings.retries;
        model_.delay = settings.delay;
        model_.dead_letters = settings.dead_letters;
        session().query("select queen.configure_queue_v1('q', jsonb_build_object('retryLimit', "
                        "$1::int, 'retryDelay', $2::int * 1000, 'deadLetterQueue', $3::bool, "
                        "'dlqAfterMaxRetries', false))",
                        {settings.retries, settings.delay, settings.dead_letters});
    }

    void act(const HandBack&) {
        const auto by = holder_.value_or("x");
        const bool want = model_.hand_back(by);
        RC_ASSERT(session().yes("select tests.release_undelivered($1, 'g', $2)",
                                {partition_, by}) == want);
    }

    void act(const Extend& extend) {
        const auto by = holder_.value_or("x");
        if (model_.live() && model_.worker == by) {
            model_.until = std::max(model_.until, model_.now + extend.seconds);
        }
        session().query("select tests.renew_lease($1, $2)", {by, extend.seconds});
    }

    Model model_;
    std::string partition_;
    std::optional<std::string> holder_{"x"}; ///< who got a batch last
    int pops_ = 0;
};

rc::Gen<Word> any_word() {
    return rc::gen::weightedElement<Word>(
        {{4, Word::completed}, {4, Word::failed}, {1, Word::retry}, {3, Word::dlq}});
}

rc::Gen<Who> any_who() {
    return rc::gen::weightedElement<Who>({{6, Who::holder}, {2, Who::nobody}, {1, Who::stranger}});
}

rc::Gen<int> below(int end) {
    return rc::gen::inRange(0, end);
}

rc::Gen<Step> as_step(rc::Gen<Vector> vectors) {
    return rc::gen::map(std::move(vectors), [](Vector v) { return Step{std::move(v)}; });
}

rc::Gen<Vector> any_vector() {
    return rc::gen::construct<Vector>(
        rc::gen::container<std::vector<std::pair<int, Word>>>(rc::gen::pair(below(8), any_word())),
        any_who(), rc::gen::weightedOneOf<int>({{4, rc::gen::just(-1)}, {1, below(3)}}));
}

template <class S, class... Gens>
rc::Gen<Step> step_of(Gens... gens) {
    return rc::gen::map(rc::gen::construct<S>(std::move(gens)...), [](S s) { return Step{s}; });
}

rc::Gen<Step> any_step() {
    return rc::gen::weightedOneOf<Step>(
        {{3, step_of<Push>(rc::gen::inRange(1, 5))},
         {8, step_of<Take>(rc::gen::inRange(1, 7), rc::gen::inRange(2, 9),
                           rc::gen::weightedElement<bool>({{8, false}, {1, true}}))},
         {12, as_step(any_vector())},
         {4, step_of<Wait>(rc::gen::inRange(1, 6))},
         {1, step_of<Seek>(rc::gen::inRange(-2, 5))},
         {1, step_of<Settings>(below(4), rc::gen::element(0, 0, 3), rc::gen::arbitrary<bool>())},
         {1, rc::gen::just(Step{HandBack{}})},
         {1, step_of<Extend>(rc::gen::inRange(1, 9))}});
}

// RD-1: while a retry is delayed the cursor is nobody's; acks without a lease count all the same.
RC_GTEST_PROP(AckSql, AcksWhileARetryIsDelayed, ()) {
    World world;
    world.run(Settings{*rc::gen::inRange(1, 4), 3, *rc::gen::arbitrary<bool>()});
    for (auto vector : *rc::gen::container<std::vector<Vector>>(any_vector())) {
        if (*rc::gen::weightedElement<bool>({{1, true}, {2, false}})) {
            world.run(Wait{*rc::gen::inRange(2, 5)});
            world.run(Push{3});
            world.run(Take{6, 60, false});
            world.run(Vector{{{*rc::gen::inRange(1, 4), Word::failed}}, Who::holder, -1});
        }
        vector.who = *rc::gen::weightedElement<Who>({{4, Who::nobody}, {1, Who::holder}});
        world.run(vector);
    }
}

// F-37 too: whatever expires on the way costs no budget, since it costs the model none.
RC_GTEST_PROP(AckSql, AnyOrderOfPopsAcksExpiriesAndSeeksIsAsTheModelSays, ()) {
    World world;
    for (const auto& step : *rc::gen::container<std::vector<Step>>(any_step())) {
        world.run(step);
    }
}

RC_GTEST_PROP(AckSql, ARunOfKnownOffsetsHasTheEffectOfTheGeneralAck, ()) {
    World world;
    world.run(Push{20});
    for (const auto& step : *rc::gen::container<std::vector<Step>>(any_step())) {
        world.run(Take{*rc::gen::element(2, 4, 6), 8, false});
        world.run(step);
        world.compare_run(*rc::gen::element(0, 1, 1, 2, 3), *rc::gen::element(1, 1, 2, 3),
                          *any_who(), *rc::gen::arbitrary<bool>());
    }
}

// Whole batches, each position with a status or two or none, over and over.
RC_GTEST_PROP(AckSql, F36_AVectorOfStatusesOverABatchIsSettledInOrder, ()) {
    World world;
    world.run(Settings{*below(3), 0, *rc::gen::weightedElement<bool>({{3, true}, {1, false}})});
    for (const auto& vector : *rc::gen::container<std::vector<Vector>>(any_vector())) {
        world.run(Push{3});
        world.run(Take{6, 60, false});
        auto items = vector.items;
        for (auto& [at, word] : items) {
            at = at % 6 + 1;
        }
        world.run(Vector{items, Who::holder, vector.unbrought});
    }
}

} // namespace
} // namespace queen::test::ack_property
