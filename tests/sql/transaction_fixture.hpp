// Calls of log_transaction_v3.
#pragma once
#include "base/text/text.hpp"
#include "model/hash.hpp"
#include "sql/sql_fixture.hpp"

#include <string>
#include <vector>

namespace queen::test {

struct TransactionText {
    struct Push {
        std::string queue, partition;
        std::vector<std::string> ids;
        SqlArg encrypted = nullptr; ///< null skips the check against the queue
    };
    struct Ack {
        std::string pid, group, worker, id, status = "completed", error{};
    };
    std::vector<Push> pushes;
    std::vector<Ack> acks;
    std::vector<std::string> leases{};
    std::string tenant{kTenant};
    /// Messages brought as dead letters; their content is made up from pid and offset.
    std::vector<std::pair<std::string, std::int64_t>> letters{};
    bool last = false;
};

/// The SQL text of the call. `timers` is that of an array of timer operations.
inline std::string transaction_call(const TransactionText& what,
                                    const std::string& timers = "'{}'") {
    const auto segments = sql_array("queen.segment_v2", what.pushes, [&](const auto& push) {
        std::string hashes = "\\x";
        for (const auto& id : push.ids) {
            hashes += hash_hex(id);
        }
        const auto blob = "\\x" + to_hex(push.ids.empty() ? "" : push.ids.front());
        return sql_row("tests.segment",
                       {push.queue, push.partition, hashes, blob, push.encrypted, what.tenant});
    });
    const auto acks = sql_array("queen.ack_v2", what.acks, [&](const auto& ack) {
        return sql_row("queen._new_ack", {what.tenant, ack.pid, ack.group, ack.worker, ack.status,
                                          0, hash(ack.id), nullptr, ack.error});
    });
    const auto leases =
        sql_array("text", what.leases, [](const auto& lease) { return "'" + lease + "'"; });
    const auto letters = sql_array("queen.failed_message", what.letters, [](const auto& letter) {
        const auto offset = std::to_string(letter.second);
        const auto id = "00000000-0000-0000-0001-" + std::string(12 - offset.size(), '0') + offset;
        return sql_row("row", {letter.first, offset, id, "m" + offset,
                               "00000000-0000-0000-0000-000000000000", "", offset, false,
                               "2029-12-31 00:00:00+00"});
    });
    return "queen.log_transaction_v3('" + what.tenant + "', " + segments + ", " + acks + ", " +
           leases + ", " + letters + (what.last ? ", true, " : ", false, ") + timers + ", '{}')";
}

/// The answer as JSON text. Throws SqlError.
inline std::string transact(SqlSession& session, const TransactionText& what) {
    return session.one("select to_jsonb(t) from " + transaction_call(what) + " t");
}

/// "ok", or what it was refused with: state and message.
inline std::string verdict(SqlSession& session, const TransactionText& what) {
    try {
        transact(session, what);
        return "ok";
    } catch (const SqlError& e) {
        return e.what();
    }
}

} // namespace queen::test
