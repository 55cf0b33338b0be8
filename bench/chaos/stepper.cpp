#include "chaos/stepper.hpp"

#include "base/text/formatted.hpp"
#include "harness/eventually.hpp"
#include "harness/sql_session.hpp"
#include "pause.hpp"

namespace queen::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kChildren = 3;

/// The fields that name a message and its lease, each with a comma.
std::string fence(json::Value message) {
    return formatted(R"("partitionId":{},"offset":{},"leaseId":{},)",
                     json::quoted(message["partitionId"].string()),
                     message["offset"].integer().value_or(-1),
                     json::quoted(message["leaseId"].string()));
}

std::string queue_field() {
    return R"("queue":)" + json::quoted(Stepper::kQueue);
}

json::Value step_named(json::Value steps, std::string_view name) {
    for (std::size_t i = 0; i < steps.size(); ++i) {
        if (steps.at(i)["name"].string() == name) {
            return steps.at(i)["value"];
        }
    }
    return {};
}

} // namespace

Stepper::Stepper(Testbed& testbed) : testbed_(testbed), requests_(testbed) {
    const bool ready = test::eventually([this] {
        if (requests_.send("POST", "/api/v1/configure",
                           R"({"options":{"ordering":"none","leaseTime":1,"maxInFlight":4,)"
                           R"("maxRunning":3,"rate":"2000/s","partitionRate":"1000/s"},)" +
                               queue_field() + "}")) {
            push();
            work();
        }
        return !saved_.empty();
    });
    if (!ready) {
        throw std::runtime_error(std::string("cannot save a step in the queue ") + kQueue);
    }
    thread_ = std::async(std::launch::async, [this] {
        for (int round = 0; !stopping_; ++round) {
            if (round % 4 == 0) {
                push();
            }
            work();
            pause(50ms);
        }
    });
}

void Stepper::push() {
    requests_.send("POST", "/api/v1/push",
                   R"({"items":[{"payload":"parent","jobId":"parent-)" +
                       std::to_string(requests_.count()) + "\"," + queue_field() + "}]}");
}

void Stepper::work() {
    const auto batch =
        requests_.send("GET", std::string("/api/v1/pop/queue/") + kQueue + "?batch=20");
    const json::Value messages = batch ? batch->root()["messages"] : json::Value();
    for (std::size_t i = 0; i < messages.size(); ++i) {
        const json::Value message = messages.at(i);
        message["data"].string() == "parent" ? run_parent(message) : complete(message);
    }
}

void Stepper::run_parent(json::Value message) {
    const std::string id(message["jobId"].string());
    const auto stored =
        requests_.send("GET", std::string("/api/v1/jobs/") + kQueue + "/" + id + "/steps");
    if (!stored) {
        return;
    }
    const json::Value steps = stored->root()["steps"];
    if (step_named(steps, "first").is(json::Kind::missing)) {
        if (saved_.contains(id)) {
            throw std::runtime_error("the saved step of " + id + " would run again");
        }
        if (write(fence(message) + R"("op":"save","name":"first","value":1)") != "saved") {
            return;
        }
        saved_.insert(id);
    }
    if (const json::Value done = step_named(steps, "rows"); !done.is(json::Kind::missing)) {
        if (done["total"].integer() != kChildren || done["completed"].integer() != kChildren) {
            throw std::runtime_error(id + " woke without exactly its children completed");
        }
        complete(message);
        return;
    }
    std::string items;
    for (std::int64_t i = 0; i < kChildren; ++i) {
        items += (i == 0 ? "" : ",") + (R"({"payload":"child",)" + queue_field() + "}");
    }
    const auto result = requests_.send("POST", "/api/v1/steps/children",
                                       "{" + fence(message) +
                                           R"("name":"rows","first":0,"items":[)" + items + "]}");
    if (result && result->root()["created"].integer() == kChildren) {
        write(fence(message) +
              R"("op":"await","suspend":true,"waits":[{"name":"rows","join":true}])");
    }
}

std::string Stepper::write(const std::string& item) {
    const auto response = requests_.send("POST", "/api/v1/steps", R"({"items":[{)" + item + "}]}");
    return response ? std::string(response->root()["results"].at(0)["status"].string()) : "";
}

void Stepper::complete(json::Value message) {
    requests_.send("POST", "/api/v1/ack",
                   "{" + fence(message) + R"("status":"completed","transactionId":)" +
                       json::quoted(message["transactionId"].string()) + "}");
}

std::int64_t Stepper::finish() {
    stopping_ = true;
    thread_.get();
    auto sql = testbed_.postgres.connect();
    std::int64_t parents = 0;
    std::int64_t children = 0;
    const bool finished = test::eventually(
        [&] {
            work();
            const auto jobs = sql.query(
                "select count(*) filter (where j.parent_run is null), count(j.parent_run), "
                "count(*) filter (where j.outcome is distinct from 'completed') from queen.jobs j "
                "join queen.queues q on q.id = j.queue_id "
                "where q.name = $1 and queen._shown_job_id(j.job_id) is not null",
                {kQueue});
            parents = jobs.integer(0, 0);
            children = jobs.integer(0, 1);
            return jobs.integer(0, 2) == 0;
        },
        2min);
    if (!finished || children != kChildren * parents) {
        throw std::runtime_error(formatted("{} parents have {} children{}", parents, children,
                                           finished ? "" : ", and not all have completed"));
    }
    return parents;
}

} // namespace queen::bench
