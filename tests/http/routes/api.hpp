#pragma once
#include "base/json/json.hpp"
#include "harness/broker_process.hpp"
#include "harness/http_client.hpp"
#include "harness/sql_session.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

namespace queen::test {

struct ApiOptions {
    std::string config{};      ///< top-level YAML keys, added to the common configuration
    bool tenants = true;       ///< whether the broker reads the tenant header
    bool own_database = false; ///< for a test that takes the database down
};

/// A client of a real broker, with a new tenant that no other client uses. Clients with equal
/// options share one broker, which runs until the program ends. No broker fires timers.
class Api {
public:
    explicit Api(const ApiOptions& options = {});

    /// Sends a request on a new connection. Adds the tenant header unless `headers` has one.
    HttpClient send(std::string_view method, std::string_view target, std::string_view body = {},
                    Headers headers = {}) const;
    /// Sends a request and expects a response with a JSON body or no body.
    HttpResponse ask(std::string_view method, std::string_view target, std::string_view body = {},
                     Headers headers = {}) const;
    void push(const std::string& queue, const std::string& partition = "p",
              const std::string& payload = "1", const std::string& id = "tx") const;
    /// Moves the message "t/1" of queue "q" to the DLQ of group "g". @return its partition id
    std::string make_dead_letter() const;

    /// Runs a query in which $1 is the tenant. @return the first column, separated by spaces
    std::string select(const std::string& query) const;
    /// The same for a column of the tenant's rows in queues q, log_partitions p, log_consumers c.
    std::string cursors(const std::string& column) const;
    bool stored_nothing() const;
    /// The value of a Prometheus series, or 0 if it is absent.
    double metric(std::string_view series) const;
    void await_parked(int pops) const;
    /// Closes the connections of a broker with its own database and rejects new ones.
    void take_database_down() const;

    BrokerProcess& broker() const;
    SqlSession& sql() const;
    const std::string& tenant() const { return tenant_; }

    struct Server;

private:
    Server& server_;
    std::string tenant_;
};

/// While it exists, the SQL functions whose names match the regular expression raise an error.
class FailingFunctions {
public:
    FailingFunctions(const Api& api, const std::string& names, const std::string& state = "XX000",
                     const std::string& message = "boom");
    ~FailingFunctions();
    FailingFunctions(const FailingFunctions&) = delete;
    FailingFunctions& operator=(const FailingFunctions&) = delete;

private:
    SqlSession& sql_;
    std::string definitions_;
};

/// Restores the default switches when a test ends, because all tenants share them.
class ApiTest : public testing::Test {
protected:
    explicit ApiTest(const ApiOptions& options = {}) : api(options) {}
    void TearDown() override;
    Api api;
};

/// An operation of the broker's OpenAPI document, with kPartitionId for each path parameter.
struct Operation {
    std::string method, path, role;
};
std::vector<Operation> operations_of(const Api& api);

/// The JSON value at a path such as "messages.0.id", or "<missing>". Strings have no quotes, other
/// scalars are as written, and containers are "[size]" and "{size}".
std::string at(const std::string& json, std::string_view path);

/// The payloads of a pop response, byte for byte.
std::vector<std::string> raw_payloads(const std::string& body);

template <class Response>
std::string header(const Response& response, std::string_view name) {
    for (const auto& [key, value] : response.headers) {
        if (key == name) {
            return value;
        }
    }
    return {};
}

inline ApiOptions with_key(char digit) {
    return {.config = "encryption: {key: '" + std::string(64, digit) + "'}"};
}

inline constexpr std::string_view kPartitionId = "0199f0aa-0000-7000-8000-0000000000f1";
inline constexpr std::string_view kLeaseId = "0199f0d1-0000-7000-8000-000000000777";

} // namespace queen::test
