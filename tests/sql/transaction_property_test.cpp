// Random transactions against a model in memory: the database is what the model says after each of
// them, and one that failed changed nothing at all. QUEEN_BREAK names a condition that is left out
// of the procedure.
#include "model/hash.hpp"
#include "sql/property_session.hpp"
#include "sql/transaction_fixture.hpp"

#include <rapidcheck/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

namespace queen::test::transaction_property {
namespace {

const Breaks kBreaks{
    {"duplicate", {"ELSIF v_duplicates IS NOT NULL", "ELSIF false"}},
    {"batch_acks", {"p_failed := p_failed || v_lost;", ""}},
    {"batch_partly", {"IF v_lost && v_stored", "IF false"}},
    {"batch_segments", {"CONTINUE WHEN (p_segments[i]).unit = ANY (p_failed);", ""}},
    {"once", {"queen._set_of(p_screened.late) - v_unread", "v_unread"}},
    {"implied", {"p_once AND v_late[i] IS NOT NULL", "p_once AND v_outcomes[i] = 'noop'"}},
    {"undelivered", {"WHEN p_once THEN 'undelivered'", "WHEN false THEN 'undelivered'"}},
    {"refused", {"    RAISE EXCEPTION 'QTXN: % acks refused'", "RETURN; RAISE EXCEPTION '%'"}},
    {"holder", {"WHEN c.holder = ANY (v_named)", "WHEN c.holder IS NOT NULL"}},
    {"own_leases",
     {"ARRAY(SELECT DISTINCT a.lease FROM unnest(p_acks) a WHERE a.lease <> '') || p_required",
      "p_required"}},
    {"guard", {"IF v_lost <> '{}' THEN", "IF false THEN"}},
    {"letters", {"IF v_wanted <> '{}'", "IF false"}},
    {"grouped", {"GROUP BY 1, 2, 3) s", "GROUP BY 1, 2, 3, a.ordinality) s"}},
};

SqlSession& session() {
    static SqlSession session = property_session(kBreaks);
    return session;
}

constexpr std::int64_t kLease = 60; ///< s
constexpr int kLanes = 3;
constexpr int kWorkers = 4;
const char* const kQueues[kLanes] = {"a", "a", "b"};
const char* const kPartitions[kLanes] = {"x", "y", "x"};
const char* const kGroups[] = {"g", "h"};
const char* const kWords[] = {"completed", "completed", "failed", "retry", "dlq"};

struct Cursor {
    std::int64_t committed = -1, batch_end = -1; ///< batch_end -1: none
    std::string worker;                          ///< "": none
    std::int64_t expires = 0;
    std::int64_t charged = -1;                   ///< the highest offset that has used a retry
    std::map<std::int64_t, std::string> implied; ///< completed only by a later ack; their leases

    /// The latest of these leases that still has implied messages, or "".
    std::string implying_lease(const std::set<std::string>& leases) const {
        std::string latest;
        for (const auto& [at, lease] : implied) {
            latest = leases.contains(lease) ? lease : latest;
        }
        return latest;
    }

    /// Moves the cursor, and remembers the messages that it passes without an ack of their own.
    void advance(std::int64_t to, const std::set<std::int64_t>& named) {
        std::erase_if(implied, [&](const auto& entry) { return named.contains(entry.first); });
        for (auto at = committed + 1; at <= to; ++at) {
            if (!named.contains(at)) {
                implied[at] = worker;
            }
        }
        if (to >= charged || (batch_end >= 0 && to >= batch_end)) {
            charged = -1;
        }
        committed = to;
    }
};

/// What the tables hold, as far as transactions are concerned.
struct Model {
    std::array<std::vector<std::string>, kLanes> messages; ///< by offset
    std::map<std::pair<int, std::string>, Cursor> cursors;
    std::int64_t now = 0;

    bool held(const Cursor& cursor) const {
        return cursor.batch_end >= 0 && !cursor.worker.empty() && cursor.expires > now;
    }
};

struct Ack {
    int lane;
    std::string group, worker, id, word;
};
struct Script {
    std::vector<std::pair<int, std::vector<std::string>>> pushes; ///< one lane each at most
    std::vector<Ack> acks;
    std::vector<std::string> leases;
};

/// Settles one (lane, group). @return "" or why not
std::string settle(Model& model, const std::vector<Ack>& acks, const std::string& worker) {
    const auto found = model.cursors.find({acks[0].lane, acks[0].group});
    if (found == model.cursors.end()) {
        return "QTXN";
    }
    Cursor& cursor = found->second;
    const bool held = model.held(cursor);
    const bool lost = !worker.empty() && !(held && cursor.worker == worker);
    std::set<std::int64_t> named;
    const auto& messages = model.messages[static_cast<std::size_t>(acks[0].lane)];
    std::int64_t completed = cursor.committed;
    std::map<std::int64_t, int> signals; // 1 dlq, 2 failed, 3 retry
    bool late_nack = false;
    for (const auto& ack : acks) {
        const auto at = std::find(messages.begin(), messages.end(), ack.id);
        const auto position = at - messages.begin();
        if (at == messages.end() || (held && position > cursor.batch_end)) {
            return "QTXN";
        }
        named.insert(position);
        const bool nacked_before =
            ack.word == "retry" || (ack.word == "failed" && position <= cursor.charged);
        if (position <= cursor.committed) {
            if (!cursor.implied.contains(position) ||
                (!worker.empty() && worker != cursor.implied.at(position))) {
                return "QTXN";
            }
            late_nack = late_nack || ack.word != "completed";
        } else if (lost || (cursor.batch_end < 0 && nacked_before)) {
            return "QTXN";
        } else if (ack.word == "completed") {
            completed = std::max(completed, position);
        } else {
            const int rank = ack.word == "dlq" ? 1 : ack.word == "failed" ? 2 : 3;
            const auto place = signals.try_emplace(position, rank).first;
            place->second = std::min(place->second, rank);
        }
    }
    for (auto at = std::max(cursor.committed, cursor.batch_end) + 1; at < *named.rbegin(); ++at) {
        if (!named.contains(at)) { // it was never delivered
            return "QTXN";
        }
    }
    if (late_nack) {
        return "QDLQ";
    }
    auto to = cursor.committed;
    bool stopped = false;
    std::int64_t charged = -1;
    for (const auto& [position, rank] : signals) { // the budget never ends here
        to = std::max(to, std::min(completed, position - 1));
        if (rank == 1) {
            return "QDLQ";
        }
        charged = rank == 2 ? position : -1;
        stopped = true;
        break;
    }
    if (!stopped) {
        to = std::max(to, completed);
    }
    cursor.advance(to, named);
    cursor.charged = std::max(cursor.charged, charged);
    if (!signals.empty() || (cursor.batch_end >= 0 && to >= cursor.batch_end)) {
        cursor.worker.clear();
        cursor.batch_end = -1;
        cursor.expires = 0;
    }
    return "";
}

/// Runs it on a copy, which becomes the model when all went well. @return "ok" or what is raised
std::string run(Model& model, const Script& script) {
    Model next = model;
    bool repeated = false;
    for (const auto& [lane, ids] : script.pushes) {
        auto& messages = next.messages[static_cast<std::size_t>(lane)];
        for (const auto& id : ids) {
            repeated =
                repeated || std::find(messages.begin(), messages.end(), id) != messages.end();
        }
        messages.insert(messages.end(), ids.begin(), ids.end());
    }
    if (repeated) {
        return "QDUP";
    }
    auto leases = std::set<std::string>(script.leases.begin(), script.leases.end());
    for (const auto& ack : script.acks) {
        if (!ack.worker.empty()) {
            leases.insert(ack.worker);
        }
    }
    std::map<std::tuple<int, std::string, std::string>, std::vector<Ack>> calls;
    std::set<std::string> used_late;
    for (const auto& ack : script.acks) {
        auto worker = ack.worker;
        const auto cursor = model.cursors.find({ack.lane, ack.group});
        if (cursor == model.cursors.end()) {
            return "QTXN";
        }
        if (worker.empty() && !leases.empty()) {
            const Cursor& at = cursor->second;
            worker = model.held(at) && leases.contains(at.worker) ? at.worker
                                                                  : at.implying_lease(leases);
            if (!leases.contains(worker)) {
                return "QTXN";
            }
        }
        if (worker == cursor->second.implying_lease({worker})) {
            used_late.insert(worker);
        }
        calls[{ack.lane, ack.group, worker}].push_back(ack);
    }
    for (const auto& lease : script.leases) {
        if (!used_late.contains(lease) &&
            std::none_of(model.cursors.begin(), model.cursors.end(), [&](const auto& entry) {
                return entry.second.worker == lease && model.held(entry.second);
            })) {
            return "QTXN";
        }
    }
    bool wanted = false;
    for (const auto& [key, acks] : calls) {
        const auto why = settle(next, acks, std::get<2>(key));
        if (why == "QTXN") {
            return why;
        }
        wanted = wanted || why == "QDLQ";
    }
    if (wanted) {
        return "QDLQ";
    }
    model = std::move(next);
    return "ok";
}

/// Everything, so that what a failed transaction left behind is seen.
std::string tables() {
    return session().one(
        "select concat_ws(E'\\n', "
        "(select string_agg(q::text, ',' order by q.name) from queen.queues q), "
        "(select string_agg(p::text, ',' order by p.id) from queen.log_partitions p), "
        "(select string_agg(s::text, ',' order by s.partition_id, s.base_offset) from "
        "queen.log_segments s), "
        "(select string_agg(t::text, ',' order by t.partition_id, t.base_offset) from "
        "queen.log_txns t), "
        "(select string_agg(c::text, ',' order by c.partition_id, c.consumer_group) from "
        "queen.log_consumers c), (select count(*)::text from queen.log_dlq))");
}

std::string described(const Model& model) {
    std::string text;
    for (int lane = 0; lane < kLanes; ++lane) {
        const auto& messages = model.messages[static_cast<std::size_t>(lane)];
        if (messages.empty()) {
            continue;
        }
        text += std::string(kQueues[lane]) + "/" + kPartitions[lane] + " ";
        for (const auto& id : messages) {
            text += hash_hex(id);
        }
        text += "\n";
    }
    for (const auto& [key, cursor] : model.cursors) {
        text += std::string(kQueues[key.first]) + "/" + kPartitions[key.first] + " " + key.second +
                " " + std::to_string(cursor.committed) + " " + std::to_string(cursor.batch_end) +
                " " + cursor.worker + "\n";
    }
    return text;
}

std::string stored() {
    return session().one(
               "select coalesce(string_agg(q.name || '/' || p.name || ' ' || (select "
               "string_agg(encode(t.hashes, 'hex'), '' order by t.base_offset) from "
               "queen.log_segments "
               "t where t.partition_id = p.id) || E'\\n', '' order by q.name, p.name), '') from "
               "queen.log_partitions p join queen.queues q on q.id = p.queue_id") +
           session().one(
               "select coalesce(string_agg(q.name || '/' || p.name || ' ' || c.consumer_group || "
               "' ' || c.committed || ' ' || coalesce(c.batch_end, -1) || ' ' || "
               "coalesce(c.worker_id, '') || E'\\n', '' order by q.name, p.name, "
               "c.consumer_group), '') from queen.log_consumers c join queen.log_partitions p on "
               "p.id = c.partition_id join queen.queues q on q.id = p.queue_id");
}

std::string pid(int lane) {
    return session().one("select p.id from queen.log_partitions p join queen.queues q on q.id = "
                         "p.queue_id where q.name = $1 and p.name = $2",
                         {kQueues[lane], kPartitions[lane]});
}

/// One step, made of numbers that it asks for one after the other.
class Player {
public:
    Player(Model& model, const std::vector<int>& numbers) : model_(model), numbers_(numbers) {}

    void play() {
        switch (pick(10)) {
        case 0:
            model_.now += pick(3) == 0 ? kLease + 1 : 5;
            session().query("select set_config('test.now', $1, false)",
                            {std::to_string(model_.now)});
            return;
        case 1:
        case 2:
            pop();
            return;
        case 3:
        case 4:
            batch();
            return;
        default:
            transaction(script());
            late_acks();
            return;
        }
    }

private:
    int pick(int below) { return next_ < numbers_.size() ? numbers_[next_++] % below : 0; }
    std::string worker() { return "w" + std::to_string(pick(kWorkers)); }

    /// Not what is tested: the model takes what the store says.
    void pop() {
        const int lane = pick(kLanes);
        const std::string group = kGroups[pick(2)];
        session().query("select count(*) from tests.claim($1, $3, array[$2], $4, $5, $6)",
                        {kQueues[lane], kPartitions[lane], group, 1 + pick(4), kLease, worker()});
        const auto rows = session().query(
            "select c.committed, coalesce(c.batch_end, -1), coalesce(c.worker_id, ''), "
            "coalesce(extract(epoch from c.lease_expires_at - timestamptz '2030-01-01 "
            "00:00:00+00'), 0)::bigint from queen.log_consumers c join queen.log_partitions p on "
            "p.id = c.partition_id join queen.queues q on q.id = p.queue_id where q.name = $1 and "
            "p.name = $2 and c.consumer_group = $3",
            {kQueues[lane], kPartitions[lane], group});
        if (rows.size() == 1) {
            Cursor& cursor = model_.cursors[{lane, group}];
            cursor.committed = rows.integer(0, 0);
            cursor.batch_end = rows.integer(0, 1);
            cursor.worker = rows.get(0, 2);
            cursor.expires = rows.integer(0, 3);
        }
    }

    Script script() {
        Script script;
        std::set<int> lanes;
        for (int n = pick(3); n > 0; --n) {
            const int lane = pick(kLanes);
            if (!lanes.insert(lane).second) {
                continue; // a broker makes one segment a lane
            }
            std::vector<std::string> ids;
            for (int i = 1 + pick(3); i > 0; --i) {
                const auto& known = model_.messages[static_cast<std::size_t>(lane)];
                const bool again = !known.empty() && pick(8) == 0;
                ids.push_back(again ? known[static_cast<std::size_t>(pick(1000)) % known.size()]
                                    : "m" + std::to_string(serial_++));
                if (std::count(ids.begin(), ids.end(), ids.back()) > 1) {
                    ids.pop_back(); // nor repeats
                }
            }
            script.pushes.emplace_back(lane, ids);
        }
        for (int n = pick(4); n > 0; --n) {
            acks(script);
        }
        for (int n = pick(6) == 0 ? 1 + pick(2) : 0; n > 0; --n) {
            script.leases.push_back(worker());
        }
        return script;
    }

    /// Mostly of what a group holds, so that many transactions succeed.
    void acks(Script& script) {
        const int lane = pick(kLanes);
        const std::string group = kGroups[pick(2)];
        const auto& messages = model_.messages[static_cast<std::size_t>(lane)];
        const auto found = model_.cursors.find({lane, group});
        const Cursor cursor = found == model_.cursors.end() ? Cursor{} : found->second;
        if (messages.empty()) {
            return;
        }
        const int by = pick(8);
        const auto lease = by == 0 ? worker() : by <= 4 ? cursor.worker : std::string();
        for (int n = 1 + pick(3); n > 0; --n) {
            auto position = cursor.committed + 1 + pick(3) - (pick(5) == 0 ? 1 : 0);
            position = std::clamp<std::int64_t>(position, 0,
                                                static_cast<std::int64_t>(messages.size()) - 1);
            const auto id = pick(30) == 0 ? "never" : messages[static_cast<std::size_t>(position)];
            script.acks.push_back({lane, group, pick(6) == 0 ? "" : lease, id, kWords[pick(5)]});
        }
    }

    /// Sometimes acks a message that a later ack has completed, and then resends that ack.
    void late_acks() {
        for (const auto cursors = model_.cursors; const auto& [key, cursor] : cursors) {
            if (!cursor.implied.empty() && pick(2) == 0) {
                const auto& messages = model_.messages.at(static_cast<std::size_t>(key.first));
                const auto& [offset, lease] = *cursor.implied.begin();
                const auto& id = messages.at(static_cast<std::size_t>(offset));
                const Script late{.acks = {{key.first, key.second, lease, id, "completed"}}};
                transaction(late);
                transaction(late);
            }
        }
    }

    void transaction(const Script& what) {
        TransactionText text;
        for (const auto& [lane, ids] : what.pushes) {
            text.pushes.push_back({kQueues[lane], kPartitions[lane], ids});
        }
        for (const auto& ack : what.acks) {
            text.acks.push_back({pid(ack.lane), ack.group, ack.worker, ack.id, ack.word});
        }
        text.leases = what.leases;
        const auto before = tables();
        const auto expected = run(model_, what);
        std::string got = verdict(session(), text);
        for (const std::string word : {"QDUP", "QTXN", "QDLQ"}) {
            if (got.find(word + ":") != std::string::npos) {
                got = word;
            }
        }
        // A dead letter is asked for before a refusal that is due to it, of an ack under the lease
        // that the letter ends: that shows once the letter is there.
        const bool asked = got == "QDLQ" && expected == "QTXN" &&
                           std::any_of(what.acks.begin(), what.acks.end(),
                                       [](const auto& ack) { return ack.word == "dlq"; });
        RC_ASSERT(asked || got == expected);
        if (expected == "ok") {
            RC_ASSERT(stored() == described(model_));
        } else {
            RC_ASSERT(tables() == before);
        }
    }

    /// The rows for log_transactions_v3, as SQL text.
    struct Units {
        std::vector<std::string> completions, segments;
    };

    /// Adds a run on one cursor. @return whether its lease holds it
    bool add_run(Units& units, Script& script, int unit, int lane, const std::string& group) {
        const auto& messages = model_.messages.at(static_cast<std::size_t>(lane));
        const Cursor& cursor = model_.cursors.at({lane, group});
        const auto end = std::ssize(messages) - 1;
        const auto first =
            std::clamp<std::int64_t>(cursor.committed + 1 + pick(5) / 3 - pick(6) / 5, 0, end);
        const auto last = std::min<std::int64_t>(first + pick(2), end);
        const auto lease = pick(8) == 0 || cursor.worker.empty() ? worker() : cursor.worker;
        for (auto at = first; at <= last; ++at) {
            script.acks.push_back(
                {lane, group, lease, messages[static_cast<std::size_t>(at)], "completed"});
        }
        units.completions.push_back(
            "row(" + std::to_string(unit) + ", " +
            sql_row("tests.completion", {pid(lane), group, lease, first, last}) + ", false)");
        return model_.held(cursor) && cursor.worker == lease && first > cursor.committed &&
               last <= cursor.batch_end;
    }

    void add_segment(Units& units, Script& script, int unit, int lane) {
        const auto& known = model_.messages.at(static_cast<std::size_t>(lane));
        const auto id =
            !known.empty() && pick(5) == 0 ? known.back() : "m" + std::to_string(serial_++);
        script.pushes.push_back({lane, {id}});
        units.segments.push_back(
            "row(" + std::to_string(unit) + ", " +
            sql_row("tests.segment", {kQueues[lane], kPartitions[lane], hash(id), hash(id)}) + ")");
    }

    /// Three units in one call. Each applies as it would alone, or changes nothing.
    void batch() {
        constexpr int kUnits = 3;
        Units units;
        std::array<Script, kUnits> scripts;
        std::set<int> failing;
        for (const auto& [key, cursor] : model_.cursors) {
            const int unit = pick(model_.held(cursor) ? kUnits + 1 : 8 * kUnits);
            if (unit < kUnits && !add_run(units, scripts.at(static_cast<std::size_t>(unit)), unit,
                                          key.first, key.second)) {
                failing.insert(unit);
            }
        }
        for (int lane = 0; lane < kLanes; ++lane) {
            if (const int unit = pick(kUnits + 1); unit < kUnits) {
                add_segment(units, scripts.at(static_cast<std::size_t>(unit)), unit, lane);
            }
        }
        const auto before = tables();
        std::string failed;
        try {
            failed = session().one(
                "select array_to_string(array(select distinct unnest(failed) order by 1), '') "
                "from queen.log_transactions_v3(" +
                    sql_array("queen.unit_completion", units.completions) + ", " +
                    sql_array("queen.unit_segment_v2", units.segments) + ", '{}', $1)",
                {pick(2) == 0});
        } catch (const SqlError& error) {
            RC_ASSERT(std::string(error.what()).find("stored in part") != std::string::npos);
            RC_ASSERT(tables() == before);
            return;
        }
        std::string expected;
        for (int unit = 0; unit < kUnits; ++unit) {
            if (failing.contains(unit) ||
                run(model_, scripts.at(static_cast<std::size_t>(unit))) != "ok") {
                expected += std::to_string(unit);
            }
        }
        RC_ASSERT(failed == expected);
        RC_ASSERT(stored() == described(model_));
    }

    Model& model_;
    const std::vector<int>& numbers_;
    std::size_t next_ = 0;
    static inline int serial_ = 0;
};

RC_GTEST_PROP(TransactionSql, AllOrNothingAsTheModelSays, ()) {
    // Not truncated: plans would have to be made anew in each round.
    session().script(
        "delete from queen.log_segments; delete from queen.queues; delete from queen.log_txns; "
        "select set_config('test.now', '0', false); "
        "select queen.configure_queue_v1(q, '{\"retryLimit\": 1000000, "
        "\"dedupWindowSeconds\": 1000000}') from unnest(array['a', 'b']) q");
    Model model;
    const auto steps = *rc::gen::container<std::vector<std::vector<int>>>(
        rc::gen::container<std::vector<int>>(40, rc::gen::inRange(0, 1000)));
    for (const auto& step : steps) {
        Player(model, step).play();
    }
}

} // namespace
} // namespace queen::test::transaction_property
