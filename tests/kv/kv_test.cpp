#include "kv/kv_fixture.hpp"
#include "model/names.hpp"

#include <map>

namespace queen::test {
namespace {

using testing::HasSubstr;

TEST_F(KvTest, WritesReportTheirConditionAndTheCurrentState) {
    const std::string absent = "false,'reason':'absent','key':'k','value':null,'version':0";
    const std::string exists = "false,'reason':'exists','key':'k','value':'a','version':1";
    const std::string stale = "false,'reason':'version','key':'k','value':'a','version':1";
    const std::vector<std::array<std::string, 3>> steps{
        {"put", ",'value':1,'expect':7", absent},
        {"delete", "", absent},
        {"check", ",'expect':7", absent},
        {"check", ",'expect':0", "true,'key':'k','version':0"},
        {"delete", ",'expect':0", "true,'key':'k','value':null,'version':0"},
        {"putIfAbsent", ",'value':'a'", "true,'key':'k','value':'a','version':1"},
        {"putIfAbsent", ",'value':'b'", exists},
        {"delete", ",'expect':0", exists},
        {"check", ",'expect':0", exists},
        {"put", ",'value':1,'expect':7", stale},
        {"delete", ",'expect':7", stale},
        {"check", ",'expect':1", "true,'key':'k','version':1"},
        {"incr", ",'delta':1", "false,'reason':'type','key':'k','value':0,'version':1"},
        {"put", ",'value':null,'expect':1", "true,'key':'k','value':null,'version':2"},
        {"put", ",'value':[]", "true,'key':'k','value':[],'version':3"},
        {"delete", ",'expect':3", "true,'key':'k','value':[],'version':3"},
        {"incr", ",'delta':-1,'min':0", "false,'reason':'limit','key':'k','value':0,'version':0"},
        {"incr", ",'delta':1e-1", "true,'key':'k','value':0.1,'version':4"},
        {"incr", ",'delta':0.2,'max':0.3", "true,'key':'k','value':0.3,'version':5"},
        {"incr", ",'delta':1,'max':1", "false,'reason':'limit','key':'k','value':0.3,'version':5"},
    };
    for (const auto& [name, members, result] : steps) {
        EXPECT_EQ(kv(op(name, "k", "'forever':true" + members)),
                  "{'results':[{'index':0,'op':'" + name + "','applied':" + result + "}]}");
    }
    EXPECT_TRUE(has(kv(op("get", "k")), "'expiresAt':null"));
    EXPECT_EQ(kv(""), "{'results':[]}");
}

TEST_F(KvTest, ValuesKeepTheirBytesInReadsAndConflicts) {
    const std::string value = R"({'z':'a  (\u0000) \' é\\','a':[1.10,12345678901234567890123]})";
    kv(put("k", R"({ 'z' : 'a  (\u0000) \' é\\' , 'a': [1.10, 12345678901234567890123] })"));
    EXPECT_THAT(kv(op("get", "k")), HasSubstr(value));
    EXPECT_EQ(kv(put("a") + "," + op("check", "k", "'expect':0,'required':true")),
              "{'ok':false,'reason':'kv_precondition','failedIndex':1,'kvReason':'exists',"
              "'version':1,'value':" +
                  value + "}");
    EXPECT_TRUE(has(kv(op("get", "a")), "'found':false"));
}

// PostgreSQL logs the message, detail, hint and context of an error.
TEST_F(KvTest, AFailedRequiredConditionLeavesNoValueInTheLog) {
    kv(put("k", "'secret'"));
    sql.script(R"sql(
        create function pg_temp.logged() returns text language plpgsql as $$
        declare detail text; hint text; context text;
        begin
            perform queen.kv_apply_v2((select tenant_id from queen.kv),
                '[{"op":"check","ns":"n","key":"k","expect":0,"ttl":0,"required":true}]');
        exception when sqlstate 'QKV00' then
            get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint,
                                    context = pg_exception_context;
            return concat(sqlerrm, detail, hint, context);
        end $$)sql");
    const auto logged = sql.one("select pg_temp.logged()");
    EXPECT_THAT(logged, HasSubstr("exists"));
    EXPECT_THAT(logged, testing::Not(testing::ContainsRegex("secret|736563726574")));
}

TEST_F(KvTest, AKeyExpiresOnTimeAndIncrDoesNotExtendIt) {
    kv(put("k"));
    set_clock("9.5");
    kv(op("incr", "k", "'delta':1,'forever':true"));
    EXPECT_TRUE(has(kv(op("get", "k")), "'value':2,'expiresAt':'2100-01-01T00:00:10+00:00',"
                                        "'updatedAt':'2100-01-01T00:00:09.5+00:00'"));
    set_clock("10");
    EXPECT_TRUE(has(kv(op("get", "k")), "'found':false"));
    EXPECT_TRUE(has(kv("{'op':'getMany','ns':'n','keys':['k']}"), "'missing':['k']"));
    const std::string list = "/api/v1/resources/kv/list";
    EXPECT_EQ(select(call("POST", list, "{'namespace':'n'}"), "$.rows[*]"), "[]");
    EXPECT_EQ(call("POST", list, "{'namespace':'n','includeExpired':true}"),
              "{'rows':[{'key':'k','value':2,'version':2,'expiresAt':'2100-01-01T00:00:10.000000Z',"
              "'updatedAt':'2100-01-01T00:00:09.500000Z','expired':true}],"
              "'truncated':false,'nextAfter':null,'bytes':1}");
    EXPECT_TRUE(has(kv(op("putIfAbsent", "k", "'value':0,'forever':true")), "'version':3"));
}

TEST_F(KvTest, ReadsSeeTheWritesOfTheirCall) {
    const auto body = kv("{'op':'getMany','ns':'n','keys':['z','b','y','a','b']}," +
                         op("get", "b") + "," + put("b") + "," + op("get", "b") + "," + put("a"));
    EXPECT_EQ(select(body, "$.results.found"), "[false,true]");
    EXPECT_EQ(select(body, "$.results.rows.key"), "['a','b']");
    EXPECT_EQ(select(body, "$.results.missing[*]"), "['z','y']");
}

TEST_F(KvTest, APrefixIsLiteralAndPagesAreInByteOrder) {
    for (const char* key : {"p", "p%", "p%a", "p%B", "p%é", "px"}) {
        kv(put(key));
    }
    const std::string page = "{'op':'getPrefix','ns':'n','prefix':'p%','limit':2";
    const auto body = kv(page + "}," + page + ",'after':'p%B','keysOnly':true}");
    EXPECT_EQ(select(body, "$.results.rows.key"), "['p%','p%B','p%a','p%é']");
    EXPECT_EQ(select(body, "$.results.rows.value"), "[1,1]");
    EXPECT_EQ(select(body, "$.results.nextAfter"), "['p%B',null]");
    EXPECT_EQ(call("GET", "/api/v1/resources/kv/namespaces"), "[{'namespace':'n','keys':6}]");
}

TEST_F(KvTest, ACallStopsReadingAtFourMebibytes) {
    kv(put("k10", "'" + std::string(65'534, 'x') + "'"));
    sql.script("insert into queen.kv select tenant_id, i, expires_at, updated_at, 'n', 'k' || i, "
               "value from queen.kv, generate_series(11, 80) i");
    const auto body = kv("{'op':'getPrefix','ns':'n','prefix':'k','limit':999999},"
                         "{'op':'getMany','ns':'n','keys':['k80','x']}");
    EXPECT_THAT(body.substr(body.size() - 200),
                HasSubstr("'truncated':true,'nextAfter':'k73'},{'index':1,'op':'getMany',"
                          "'rows':[],'missing':['x'],'truncated':true}"));
}

TEST_F(KvTest, PathRoutesAddressTheSameKeys) {
    const std::string path = "/api/v1/kv/n/a/b%20c";
    EXPECT_EQ(call("PUT", path, "{'value':5,'forever':true}"),
              "{'index':0,'op':'put','applied':true,'key':'a/b c','value':5,'version':1}");
    EXPECT_TRUE(has(kv(op("get", "a/b c")), "'value':5"));
    EXPECT_EQ(http.get(path).header("ETag"), "\"1\"");
    EXPECT_THAT(call("DELETE", path + "?expect=9", "", 400), HasSubstr("kv_no_query_string"));
    EXPECT_THAT(call("DELETE", path, "{'key':'x'}", 400), HasSubstr("kv_field_in_path"));
    EXPECT_THAT(call("DELETE", path, "{'expect':9}"), HasSubstr("'applied':false"));
    EXPECT_THAT(call("DELETE", path), HasSubstr("'applied':true"));
    EXPECT_EQ(call("GET", path), "{'index':0,'op':'get','found':false,'key':'a/b c'}");
    EXPECT_EQ(http.get(path).count("ETag"), 0U);
}

TEST_F(KvTest, InvalidInputNamesTheFieldAndWritesNothing) {
    const std::vector<std::array<std::string, 3>> cases{
        {"7", "bad_request", "expected a JSON object"},
        {op("set", "k"), "unknown_op", "op"},
        {op("get", "k", "'ns':'-n'"), "bad_namespace", "ns"},
        {op("get", "k", "'tenantId':null"), "tenant_not_an_input", "tenantId"},
        {op("get", "\\u0000"), "bad_key", "key"},
        {op("get", std::string(513, 'k')), "key_too_large", "key"},
        {put("k", "'" + std::string(65'535, 'x') + "'"), "value_too_large", "value"},
        {op("put", "k", "'forever':true"), "bad_request", "value"},
        {op("put", "k", "'value':1"), "expiry_not_specified", "exactly one of ttlSeconds"},
        {put("k", "1,'forever':true"), "expiry_not_specified", "exactly one of ttlSeconds"},
        {put("k", "1,'ttlSeconds':0"), "bad_ttl", "ttlSeconds"},
        {put("k", "1,'ttlSeconds':1e18"), "bad_ttl", "ttlSeconds"},
        {put("k", "1,'expect':null"), "bad_expect", "expect"},
        {put("k", "1,'required':'true'"), "bad_request", "required"},
        {op("putIfAbsent", "k", "'expect':1"), "bad_expect", "expect"},
        {op("check", "k"), "bad_expect", "expect"},
        {op("check", "first", "'expect':0"), "duplicate_key_in_call", "key"},
        {op("incr", "k", "'expect':0"), "bad_request", "expect"},
        {op("incr", "k", "'delta':1e-99999"), "bad_request", "delta"},
        {op("incr", "k", "'delta':1,'max':'2'"), "bad_request", "max"},
        {op("getMany", "", "'keys':'k'"), "bad_request", "keys"},
        {op("getPrefix", "", "'prefix':''"), "prefix_required", "prefix"},
        {op("getPrefix", "", "'prefix':'p','limit':'1'"), "bad_request", "limit"},
    };
    for (const auto& [bad, reason, field] : cases) {
        EXPECT_THAT(call("POST", kKv, "[" + put("first") + "," + bad + "]",
                         reason.ends_with("too_large") ? 413 : 400),
                    HasSubstr("'reason':'kv_" + reason + "','detail':'operation 1: " + field));
    }
    for (const char* body : {"", "{}", "[", "7", "{'operations':{}}"}) {
        EXPECT_THAT(call("POST", kKv, body, 400), HasSubstr("kv_bad_body"));
    }
    std::string pages = "[" + put("first");
    for (int i = 1; i < 256; ++i) {
        pages += ",{'op':'getPrefix','ns':'n','prefix':'p'}";
    }
    EXPECT_THAT(call("POST", kKv, pages + "]", 400), HasSubstr("kv_too_many_keys"));
    EXPECT_THAT(call("POST", kKv, pages + ",{}]", 400), HasSubstr("kv_too_many_ops"));
    EXPECT_EQ(sql.integer("select count(*) from queen.kv"), 0);
}

TEST_F(KvTest, ConcurrentPutsShareAStatementAndTheHighestVersionWins) {
    constexpr std::size_t kPuts = 32;
    const std::string statements = R"(queen_store_statements_total{statement="kv_put_multi"})";
    const double before = cluster->metric(0, statements);
    sql.script("begin; lock queen.kv in share mode");
    std::vector<HttpClient> clients;
    for (std::size_t i = 0; i < kPuts; ++i) {
        clients.push_back(connect(0));
        clients.back().start("POST", kKv, as_json("[" + put("k", std::to_string(i)) + "]"));
        if (i == 0) {
            await_blocked(1);
        }
    }
    cluster->await(0, R"(queen_admission_waiting{lane="push"})", kPuts - 2);
    sql.script("commit");
    std::map<std::string, std::size_t> values; // by version
    for (std::size_t i = 0; i < kPuts; ++i) {
        values[select(clients[i].read().body, "$.results.version")] = i;
    }
    EXPECT_EQ(values.size(), kPuts);
    EXPECT_TRUE(has(kv(op("get", "k")), "'version':32,'value':" + std::to_string(values["[32]"])));
    EXPECT_LE(cluster->metric(0, statements) - before, 4);
}

TEST_F(KvTest, ACheckOfAMissingKeyBlocksAPutUntilItCommits) {
    sql.script("begin");
    sql.query("select queen.kv_apply_v2($1, $2)",
              {kDefaultTenant, as_json("[" + op("check", "k", "'expect':0") + "]")});
    http.start("POST", kKv, as_json("[" + put("k") + "]"));
    await_blocked(1);
    EXPECT_EQ(sql.integer("select nextval('queen.kv_version')"), 1) << "the put has no version yet";
    sql.script("commit");
    EXPECT_TRUE(has(http.read().body, "'version':2"));
}

TEST_F(KvTest, ATransactionCommitsMessagesKeysAndTimersOrNothing) {
    const auto transact = [&](const std::string& id, const std::string& key) {
        return call("POST", kTransaction,
                    "{'operations':[{'type':'push','queue':'q','transactionId':'" + id +
                        "'}],"
                        "'timers':[{'op':'cancel','queue':'q','timerKey':'t'}],'kv':[" +
                        put(key, "true,'expect':0,'required':true") + "," + op("delete", "x") +
                        "]}");
    };
    const auto first = transact("m1", "a");
    EXPECT_EQ(select(first, "$.results.type"), "['push','kv','kv','timer']");
    EXPECT_EQ(select(first, "$.results.index"), "[0,1,2,3]");
    EXPECT_EQ(select(first, "$.results.opIndex"), "[0,1,0]");
    EXPECT_EQ(select(first, "$.results.applied"), "[true,false]");
    EXPECT_THAT(transact("m2", "a"),
                HasSubstr("'success':false,'ok':false,'reason':'kv_precondition','failedIndex':1,"
                          "'kvReason':'exists','version':1,'value':true,'error':'QKV"));
    EXPECT_THAT(transact("m1", "a"), HasSubstr("'reason':'duplicate'"));
    EXPECT_THAT(transact("m1", "b"), HasSubstr("'reason':'duplicate'"));
    EXPECT_EQ(select(transact("m2", "b"), "$.success"), "[true]") << "neither left a trace";
    EXPECT_THAT(call("POST", kTransaction, "{'kv':[{'op':'getPrefix'}]}", 400),
                HasSubstr("'reason':'kv_get_prefix_not_allowed_in_transaction'"));
}

TEST_F(KvTest, AnAckAndItsCounterCommitTogether) {
    Api api((*cluster)[0].process->port());
    api.push_ids("acked", "p", {"m"});
    const Message message =
        Api::read_pop(http.get("/api/v1/pop/queue/acked/partition/p")).messages.at(0);
    // A dead letter makes the broker run the transaction twice.
    const std::string body = "{'operations':[{'type':'ack','status':'dlq','transactionId':'m',"
                             "'partitionId':'" +
                             message.partition_id + "','leaseId':'" + message.lease_id +
                             "'}],'kv':[" + op("incr", "count", "'delta':1,'forever':true");
    const std::string failing = "," + op("check", "x", "'expect':1,'required':true");
    EXPECT_THAT(call("POST", kTransaction, body + failing + "]}"), HasSubstr("'failedIndex':2"));
    EXPECT_TRUE(has(call("POST", kTransaction, body + "]}"), "'dlq':true"));
    EXPECT_THAT(call("POST", kTransaction, body + "]}"), HasSubstr("rejected_ack"));
    EXPECT_TRUE(has(kv(op("get", "count")), "'value':1"));
}

TEST_F(KvTest, TheSwitchDisablesTheStoreOnEveryBroker) {
    const std::string switches = "/api/v1/system/kv-timers";
    connect(1).post(switches, R"({"kv":false})");
    cluster->await_body(0, switches, R"("kvEnabled":false)");
    EXPECT_THAT(call("POST", kKv, "[" + put("k") + "]", 503), HasSubstr("kv_disabled"));
    EXPECT_THAT(call("POST", kLocks, "[]", 503), HasSubstr("kv_disabled"));
    EXPECT_THAT(call("POST", kTransaction, "{'kv':[" + put("k") + "]}", 403),
                HasSubstr("kv_disabled"));
    EXPECT_THAT(call("POST", kTransaction, "{'kv':[]}"), HasSubstr("'success':true"));
    call("POST", switches, "{'kv':true}");
    cluster->await_body(1, switches, R"("kvEnabled":true)");
    EXPECT_TRUE(has(kv(op("get", "k")), "'found':false"));
}

TEST_F(KvTest, TheSweepDeletesAllExpiredKeysAndCountsTheRest) {
    kv(put("old"));
    sql.script("insert into queen.kv select tenant_id, i, expires_at, updated_at, 'n', i, value "
               "from queen.kv, generate_series(1, 4500) i");
    set_clock("3600");
    kv(put("live", "123") + "," + op("put", "permanent", "'value':45,'forever':true"));
    sql.script("update queen.maintenance_leases set enabled = true");
    sql.wait_for("exists (select from queen.kv_stats)");
    EXPECT_EQ(sql.query("select key from queen.kv order by 1").column(0), "live permanent");
    const auto totals = call("GET", "/api/v1/resources/queues");
    EXPECT_EQ(select(totals, "$.kvRows"), "[2]");
    EXPECT_EQ(select(totals, "$.kvBytes"), "[5]");
}

} // namespace
} // namespace queen::test
