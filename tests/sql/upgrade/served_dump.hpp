#pragma once
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/temp_directory.hpp"
#include "sql/upgrade/restored_dump.hpp"

namespace queen::test {

/// A dump whose deadlines lie as far ahead as when it was made.
class ServedDump : public RestoredDump {
protected:
    explicit ServedDump(const char* file) : RestoredDump(file) { make_recent(); }

    Api start() {
        broker_.reset();
        broker_.emplace(BrokerOptions{
            .config = "database: {url: \"" + server().conninfo(database) + "\", sessions: 4}\n",
            .data_directory = folder_.path(),
            .environment = {"QUEEN_ENCRYPTION_KEY="
                            "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}});
        return Api(broker_->port());
    }

    static std::vector<std::string> pop(Api& api, const std::string& queue,
                                        const std::string& group) {
        return api.pop(queue, "batch=100&consumerGroup=" + group).ids();
    }

    static std::string next_job(Api& api, const std::string& queue) {
        return api.http.get("/api/v1/pop/queue/" + queue + "?batch=1&wait=true&timeout=30000").body;
    }

    /// `job` is a queue and a job id, with a slash between them.
    static std::string status_of(Api& api, const std::string& job) {
        return api.http.get("/api/v1/jobs/" + job).body;
    }

    static std::string steps_of(Api& api, const std::string& job) {
        return api.http.get("/api/v1/jobs/" + job + "/steps").body;
    }

    /// The message whose transaction id, partition id and lease id the query returns.
    Message leased_message(const std::string& query) {
        const auto row = sql.query(query);
        Message leased;
        leased.transaction_id = row.get(0, 0);
        leased.partition_id = row.get(0, 1);
        leased.lease_id = row.get(0, 2);
        return leased;
    }

private:
    TempDirectory folder_;
    std::optional<BrokerProcess> broker_;
};

} // namespace queen::test
