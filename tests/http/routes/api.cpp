#include "http/routes/api.hpp"

#include "harness/eventually.hpp"
#include "harness/temp_directory.hpp"
#include "support/exposition.hpp"
#include "support/outage.hpp"
#include "support/postgres.hpp"

#include <algorithm>
#include <cctype>
#include <map>

namespace queen::test {
namespace {

constexpr std::string_view kTenantHeader = "X-Queen-Tenant";

/// Background work is off or rare, so that only the requests of a test reach the database.
std::string config_of(const ApiOptions& options, const std::string& conninfo) {
    return "database: {url: \"" + conninfo + "\", sessions: 4" +
           (options.own_database ? ", statement_timeout: 2s" : "") + R"(}
plugins: [{name: sqlscan, path: sqlscan.so}]
candidates: {default: sqlscan}
switches: {refresh: 1h}
statistics: {interval: 1h}
maintenance: {retention_interval: 1h}
groups: {repair_interval: 1h}
)" + (options.tenants ? "tenancy: {header: true, trusted_proxy: true}\n" : "") +
           options.config + "\n";
}

} // namespace

struct Api::Server {
    explicit Server(const ApiOptions& options)
        : database(options.own_database ? TestPostgres::shared().create_installed_database()
                                        : "postgres"),
          broker({.config = config_of(options, TestPostgres::shared().conninfo(database)),
                  .data_directory = directory.path() + "/data"}),
          sql(TestPostgres::shared().conninfo(database)) {}

    std::string database;
    TempDirectory directory;
    BrokerProcess broker;
    SqlSession sql;
};

namespace {

Api::Server& server_for(const ApiOptions& options) {
    const std::string key = config_of(options, TestPostgres::shared().conninfo());
    static std::map<std::string, Api::Server> servers; // destroyed before PostgreSQL
    return servers.try_emplace(key, options).first->second;
}

} // namespace

Api::Api(const ApiOptions& options)
    : server_(server_for(options)), tenant_(server_.sql.one("select gen_random_uuid()")) {}

BrokerProcess& Api::broker() const {
    return server_.broker;
}

SqlSession& Api::sql() const {
    return server_.sql;
}

HttpClient Api::send(std::string_view method, std::string_view target, std::string_view body,
                     Headers headers) const {
    if (std::none_of(headers.begin(), headers.end(),
                     [](const auto& field) { return field.first == kTenantHeader; })) {
        headers.emplace_back(kTenantHeader, tenant_);
    }
    HttpClient client(broker().port(), std::chrono::minutes(2));
    client.start(method, target, body, headers);
    return client;
}

HttpResponse Api::ask(std::string_view method, std::string_view target, std::string_view body,
                      Headers headers) const {
    HttpResponse reply = send(method, target, body, std::move(headers)).read(method == "HEAD");
    if (reply.status != 204 && method != "HEAD") {
        EXPECT_EQ(reply.header("Content-Type"), "application/json") << target;
        EXPECT_TRUE(json::Document::parse(reply.body)) << reply.body;
    }
    return reply;
}

void Api::push(const std::string& queue, const std::string& partition, const std::string& payload,
               const std::string& id) const {
    const auto reply = ask("POST", "/api/v1/push",
                           R"({"items":[{"queue":)" + json::quoted(queue) + R"(,"partition":)" +
                               json::quoted(partition) + R"(,"payload":)" + payload +
                               R"(,"transactionId":)" + json::quoted(id) + "}]}");
    EXPECT_EQ(at(reply.body, "0.status"), "queued") << reply.body;
}

std::string Api::make_dead_letter() const {
    push("q", "p", "{}", "t/1");
    const auto popped = ask("GET", "/api/v1/pop/queue/q?consumerGroup=g").body;
    const auto acked =
        ask("POST", "/api/v1/ack",
            R"({"transactionId":"t/1","status":"dlq","consumerGroup":"g","partitionId":")" +
                at(popped, "partitionId") + R"(","leaseId":")" + at(popped, "leaseId") + "\"}");
    EXPECT_EQ(at(acked.body, "0.dlq"), "true") << acked.body;
    return at(popped, "partitionId");
}

std::string Api::select(const std::string& query) const {
    return sql().query(query, {tenant_}).column(0);
}

std::string Api::cursors(const std::string& column) const {
    return select("select " + column + R"( from queen.queues q
        join queen.log_partitions p on p.queue_id = q.id
        join queen.log_consumers c on c.partition_id = p.id
        where q.tenant_id = $1 order by q.name, p.name, c.consumer_group)");
}

bool Api::stored_nothing() const {
    return select("select name from queen.queues where tenant_id = $1 union all "
                  "select timer_key from queen.log_timers where tenant_id = $1")
        .empty();
}

double Api::metric(std::string_view series) const {
    auto page = parse_exposition(send("GET", "/metrics/prometheus").read().body);
    return page.by_series[std::string(series)];
}

void Api::await_parked(int pops) const {
    ASSERT_TRUE(test::eventually([&] {
        return static_cast<int>(metric("queen_parked_pops")) == pops;
    })) << pops
        << " pops did not park";
}

void Api::take_database_down() const {
    reject_connections(TestPostgres::shared(), server_.database);
    sql().query("select pg_terminate_backend(pid, 60000) from pg_stat_activity where datname = "
                "current_database() and pid <> pg_backend_pid()");
}

FailingFunctions::FailingFunctions(const Api& api, const std::string& names,
                                   const std::string& state, const std::string& message)
    : sql_(api.sql()) {
    const auto rows = sql_.query(R"(
        select string_agg(pg_get_functiondef(oid), ';'), string_agg(format(
            'create or replace function queen.%I(%s) returns %s language plpgsql as %L',
            proname, pg_get_function_arguments(oid), pg_get_function_result(oid),
            format('begin raise %L using errcode = %L; end', $3::text, $2::text)), ';')
        from pg_proc where pronamespace = 'queen'::regnamespace and proname ~ $1)",
                                 {names, state, message});
    EXPECT_FALSE(rows.null(0, 0)) << "no function matches " << names;
    definitions_ = rows.get(0, 0);
    sql_.script(rows.get(0, 1));
}

FailingFunctions::~FailingFunctions() {
    EXPECT_NO_THROW(sql_.script(definitions_));
}

void ApiTest::TearDown() {
    api.ask("POST", "/api/v1/system/maintenance", R"({"enabled":false})");
    api.ask("POST", "/api/v1/system/maintenance/pop", R"({"enabled":false})");
    api.ask("POST", "/api/v1/system/kv-timers",
            R"({"kv":true,"timersSchedule":true,"timersFire":true})");
}

std::vector<Operation> operations_of(const Api& api) {
    const std::string text = api.ask("GET", "/openapi.json").body;
    const auto document = json::Document::parse(text);
    const auto paths = document.value().root()["paths"];
    std::vector<Operation> operations;
    for (std::size_t i = 0; i < paths.size(); ++i) {
        std::string path(paths.key_at(i));
        for (auto open = path.find('{'); open != std::string::npos; open = path.find('{')) {
            path.replace(open, path.find('}') - open + 1, kPartitionId);
        }
        const auto methods = paths.value_at(i);
        for (std::size_t j = 0; j < methods.size(); ++j) {
            std::string method(methods.key_at(j));
            std::transform(method.begin(), method.end(), method.begin(),
                           [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
            operations.push_back(
                {method, path, std::string(methods.value_at(j)["x-level"].string())});
        }
    }
    return operations;
}

std::vector<std::string> raw_payloads(const std::string& body) {
    constexpr std::string_view kBefore = "\"data\":";
    std::vector<std::string> payloads;
    for (auto start = body.find(kBefore); start != std::string::npos;
         start = body.find(kBefore, start)) {
        start += kBefore.size();
        payloads.push_back(body.substr(start, body.find(",\"producerSub\"", start) - start));
    }
    return payloads;
}

std::string at(const std::string& json, std::string_view path) {
    const auto document = json::Document::parse(json);
    if (!document) {
        return "<not JSON>";
    }
    json::Value value = document->root();
    while (!path.empty()) {
        const std::size_t dot = path.find('.');
        const std::string step(path.substr(0, dot));
        path.remove_prefix(dot == std::string_view::npos ? path.size() : dot + 1);
        value = value.is(json::Kind::array) ? value.at(std::stoul(step)) : value[step];
    }
    switch (value.kind()) {
    case json::Kind::missing:
        return "<missing>";
    case json::Kind::null:
        return "null";
    case json::Kind::boolean:
        return *value.boolean() ? "true" : "false";
    case json::Kind::number:
        return std::string(value.raw_number());
    case json::Kind::string:
        return std::string(value.string());
    case json::Kind::array:
        return "[" + std::to_string(value.size()) + "]";
    case json::Kind::object:
        return "{" + std::to_string(value.size()) + "}";
    }
    return {};
}

} // namespace queen::test
