#include "chaos/canceller.hpp"

#include "base/text/formatted.hpp"
#include "harness/eventually.hpp"
#include "harness/sql_session.hpp"
#include "pause.hpp"

namespace queen::bench {

using namespace std::chrono_literals;

Canceller::Canceller(Testbed& testbed) : testbed_(testbed), requests_(testbed) {
    // Faults may hit every later round, so one cancellation is confirmed before the first of them.
    const bool ready = test::eventually([this] {
        if (requests_.send("POST", "/api/v1/configure",
                           R"({"options":{"ordering":"none"},"queue":")" + std::string(kQueue) +
                               "\"}")) {
            push_and_cancel();
        }
        return !cancelled_.empty();
    });
    if (!ready) {
        throw std::runtime_error(std::string("cannot cancel a job in the queue ") + kQueue);
    }
    thread_ = std::async(std::launch::async, [this] { run(); });
}

void Canceller::run() {
    while (!stopping_) {
        consume();
        push_and_cancel();
        pause(20ms);
    }
}

void Canceller::push_and_cancel() {
    const auto item = [](const std::string& id) {
        return R"({"payload":1,"queue":")" + std::string(kQueue) + R"(","jobId":")" + id + "\"}";
    };
    const std::string number = std::to_string(requests_.count());
    const std::string id = "cancel-" + number;
    requests_.send("POST", "/api/v1/push",
                   R"({"items":[)" + item(id) + "," + item("keep-" + number) + "]}");
    const auto job = requests_.send("DELETE", "/api/v1/jobs/" + std::string(kQueue) + "/" + id);
    if (job && job->root()["state"].string() == "cancelled") {
        cancelled_.insert(id);
    }
}

void Canceller::consume() {
    const auto batch = requests_.send("GET", "/api/v1/pop/queue/" + std::string(kQueue) +
                                                 "?batch=100&autoAck=true");
    const json::Value messages = batch ? batch->root()["messages"] : json::Value();
    for (std::size_t i = 0; i < messages.size(); ++i) {
        const std::string id(messages.at(i)["jobId"].string());
        if (id.empty() || cancelled_.contains(id)) {
            throw std::runtime_error(id.empty() ? "a job was delivered without its id"
                                                : "the cancelled job " + id + " was delivered");
        }
    }
}

std::int64_t Canceller::finish() {
    stopping_ = true;
    thread_.get();
    const std::vector<std::string> ids(cancelled_.begin(), cancelled_.end());
    const std::int64_t still = testbed_.postgres.connect().integer(
        "select count(*) from queen.jobs j where j.job_id = any ($1::text[]) and "
        "(queen._job_status(j)).state = 'cancelled'",
        {ids});
    if (still != std::ssize(ids)) {
        throw std::runtime_error(
            formatted("only {} of {} cancelled jobs are still cancelled", still, ids.size()));
    }
    return still;
}

} // namespace queen::bench
