#pragma once
#include "cluster/cluster.hpp"
#include "harness/sql_session.hpp"

#include <gmock/gmock.h>

namespace queen::test {

/// Two brokers on one database. Each test starts with no keys, the next version at 1 and a
/// database clock that moves only on request. JSON is written with ' in place of ".
class KvTest : public testing::Test {
protected:
    static constexpr const char* kKv = "/api/v1/kv";
    static constexpr const char* kLocks = "/api/v1/locks";
    static constexpr const char* kTransaction = "/api/v1/transaction";

    static void SetUpTestSuite() { cluster = std::make_unique<Cluster>(Cluster::Options{}); }
    static void TearDownTestSuite() { cluster.reset(); }

    KvTest() {
        sql.wait_for("exists (select from queen.maintenance_leases where task = 'kv_sweep')");
        sql.script("update queen.maintenance_leases set enabled = false where task = 'kv_sweep'");
        sql.wait_for("lease_until is null from queen.maintenance_leases where task = 'kv_sweep'");
        sql.script(
            "create or replace function queen._kv_raise_version() returns void language sql as ''");
        sql.script("delete from queen.kv; select setval('queen.kv_version', 1, false)");
        set_clock("0");
    }

    void set_clock(const std::string& seconds) {
        sql.script("create or replace function queen._clock() returns timestamptz language sql as "
                   "$$ select timestamptz '2100-01-01Z' + interval '" +
                   seconds + " s' $$");
    }

    static HttpClient connect(std::size_t n) {
        return HttpClient((*cluster)[n % 2].process->port());
    }

    static std::string as_json(std::string text) {
        std::ranges::replace(text, '\'', '"');
        return text;
    }

    std::string call(const char* method, const std::string& path, const std::string& body = {},
                     int status = 200) {
        HttpResponse response = http.request(method, path, as_json(body));
        EXPECT_EQ(response.status, status) << response.body.substr(0, 500);
        std::ranges::replace(response.body, '"', '\'');
        return response.body;
    }
    std::string kv(const std::string& ops) { return call("POST", kKv, "[" + ops + "]"); }
    std::string lock(const std::string& members) {
        return call("POST", kLocks, "{'operations':[{'name':'job'," + members + "}]}");
    }

    /// An operation in the namespace n.
    static std::string op(const std::string& name, const std::string& key,
                          const std::string& members = {}) {
        return "{'op':'" + name + "','ns':'n','key':'" + key + (members.empty() ? "'" : "',") +
               members + "}";
    }
    static std::string put(const std::string& key, const std::string& value = "1") {
        return op("put", key, "'ttlSeconds':10,'value':" + value);
    }

    /// The matches of an SQL/JSON path, as a JSON array.
    std::string select(const std::string& body, const std::string& path) {
        return sql.one("select translate(jsonb_path_query_array($1, $2)::text, '\" ', '''')",
                       {as_json(body), path});
    }
    /// Whether the first result contains these members.
    testing::AssertionResult has(const std::string& body, const std::string& members) {
        return testing::AssertionResult(sql.yes("select $1::jsonb -> 'results' -> 0 @> $2",
                                                {as_json(body), as_json("{" + members + "}")}))
               << body;
    }

    void await_blocked(int statements) {
        sql.wait_for("count(*) >= $1 from pg_locks where not granted", {statements});
    }

    static inline std::unique_ptr<Cluster> cluster;
    SqlSession sql{cluster->conninfo()};
    HttpClient http = connect(0);
};

} // namespace queen::test
