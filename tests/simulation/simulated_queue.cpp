#include "simulation/simulated_queue.hpp"

#include "base/json/json.hpp"

#include <stdexcept>

namespace queen::test {

std::vector<PoppedJob> jobs_in(const http::Reply& reply) {
    if (reply.status == 204) {
        return {};
    }
    const auto document = json::Document::parse(reply.body);
    if (reply.status != 200 || !document) {
        throw std::runtime_error("a pop has failed: " + reply.body);
    }
    const json::Value next = document->root()["next"];
    const json::Value messages =
        (next.is(json::Kind::object) ? next : document->root())["messages"];
    std::vector<PoppedJob> jobs;
    for (std::size_t i = 0; i < messages.size(); ++i) {
        const json::Value message = messages.at(i);
        std::string fence = R"("offset":)" + std::string(message["offset"].raw_number());
        for (const char* name : {"partitionId", "leaseId"}) {
            fence += "," + json::quoted(name) + ":" + json::quoted(message[name].string());
        }
        jobs.push_back({std::string(message["partition"].string()),
                        std::string(message["transactionId"].string()), std::move(fence)});
    }
    return jobs;
}

SimulatedQueue::Request SimulatedQueue::configure(std::size_t broker,
                                                  const std::string& options) const {
    return {broker, "POST", "/configure",
            R"({"mode":"merge","queue":)" + json::quoted(name_) + R"(,"options":{)" + options +
                "}}"};
}

SimulatedQueue::Request SimulatedQueue::push(std::size_t broker, const std::string& key, int count,
                                             const std::string& members) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("items").begin_array();
    for (int i = 0; i < count; ++i, ++pushed_) {
        out.begin_object().key("queue").string(name_).key("partition").string(key);
        out.key("transactionId").string(next_id()).key("payload").raw("1" + members).end_object();
    }
    out.end_array().end_object();
    return {broker, "POST", "/push", std::move(body)};
}

SimulatedQueue::Request SimulatedQueue::pop(std::size_t broker, int batch) const {
    const std::string size = std::to_string(batch);
    return {broker, "GET",
            "/pop/queue/" + name_ + "?wait=true&timeout=30000&batch=" + size +
                "&partitions=" + size};
}

SimulatedQueue::Request SimulatedQueue::ack(std::size_t broker, std::span<const PoppedJob> jobs,
                                            const std::string& status, const std::string& members) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("acknowledgments").begin_array();
    for (const PoppedJob& job : jobs) {
        out.begin_object().key("transactionId").string(job.id);
        out.key("status").raw(json::quoted(status) + "," + job.fence + members).end_object();
    }
    out.end_array().end_object();
    return {broker, "POST", "/ack/batch", std::move(body)};
}

SimulatedQueue::Request SimulatedQueue::operate(std::size_t broker, const std::string& method,
                                                const std::string& path,
                                                const std::string& body) const {
    return {broker, method, "/resources/queues/" + name_ + path, body};
}

} // namespace queen::test
