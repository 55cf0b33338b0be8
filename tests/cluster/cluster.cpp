#include "cluster/cluster.hpp"

#include "harness/eventually.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <stdexcept>
#include <tuple>

namespace queen::test {
namespace {

double value(const Exposition& page, const std::string& series) {
    const auto found = page.by_series.find(series);
    return found == page.by_series.end() ? 0 : found->second;
}

json::Document mesh_status(const Cluster::Node& node) {
    HttpClient client(node.process->port());
    return json::Document::parse(client.get("/internal/api/inter-instance/stats").body).value();
}

std::int64_t frames_received(const Cluster::Node& node, const Cluster::Node& sender) {
    const auto status = mesh_status(node);
    const auto peers = status.root()["peers"];
    std::int64_t frames = 0;
    for (std::size_t i = 0; i < peers.size(); ++i) {
        if (peers.at(i)["server_id"].string() == sender.name) {
            frames += peers.at(i)["received"].integer().value_or(0);
        }
    }
    return frames;
}

/// A broker schedules a resync on the first frame of each new link. Waits until that has happened
/// for all links, by waiting for further heartbeats.
void await_heartbeats(const std::vector<Cluster::Node>& nodes) {
    std::vector<std::tuple<const Cluster::Node&, const Cluster::Node&, std::int64_t>> links;
    for (const auto& node : nodes) {
        for (const auto& sender : nodes) {
            if (&node != &sender && node.process && sender.process) {
                links.emplace_back(node, sender, frames_received(node, sender));
            }
        }
    }
    EXPECT_TRUE(eventually([&] {
        return std::ranges::all_of(links, [](const auto& link) {
            const auto& [node, sender, before] = link;
            return frames_received(node, sender) >= before + 2;
        });
    })) << "a link carries no heartbeats";
}

} // namespace

Transport transport_under_test() {
    const char* name = std::getenv("QUEEN_TEST_MESH");
    const std::string mesh = name == nullptr ? "mesh" : name;
    if (mesh != "mesh" && mesh != "meshpg") {
        throw std::runtime_error("QUEEN_TEST_MESH is " + mesh + ", not mesh or meshpg");
    }
    return mesh == "mesh" ? Transport::tcp : Transport::notify;
}

Cluster::Cluster(Options options) : options_(std::move(options)) {
    const auto count = static_cast<std::size_t>(options_.brokers);
    nodes_.resize(count);
    for (std::size_t i = 0; i < count; ++i) {
        nodes_[i].name = std::string(1, static_cast<char>('a' + i));
        nodes_[i].mesh_port = free_port();
    }
    for (std::size_t from = 0; from < count; ++from) {
        for (std::size_t to = 0; to < count; ++to) {
            if (from != to) {
                links_[{from, to}] = std::make_unique<TcpProxy>(nodes_[to].mesh_port);
            }
        }
    }
    for (std::size_t i = 0; i < count; ++i) {
        start(i);
    }
    if (options_.mesh) {
        connected();
    }
}

std::string Cluster::config(std::size_t index) const {
    std::string text = "server_id: " + nodes_[index].name + "\ndatabase: {url: \"" + conninfo() +
                       "\", sessions: 6}\n" + options_.more;
    // A node's client keeps one connection, however late a busy machine lets it send a request.
    text += "limits: {head_time: 1h, idle_time: 1h}\n";
    std::string ring = "{name: hotlist, path: hotlist.so";
    std::string scan = "{name: sqlscan, path: sqlscan.so";
    if (options_.patient) {
        text += "pop: {backoff_initial: 60s, backoff_max: 60s";
        text += options_.mesh ? ", peer_poll_interval: 0s}\n" : "}\n"; // only a hint may wake a pop
        text += "groups: {repair_interval: 1h}\nswitches: {refresh: 1h}\n";
        ring += ", options: {reseed: 1h, unserved_trim: 0s, idle_sweep: 0s, lease_recheck: " +
                options_.lease_recheck + "}";
        scan += ", options: {scan_every: 60s}";
    }
    text += "plugins:\n  - " + ring + "}\n  - " + scan + "}\n" + options_.plugins;
    if (options_.timers && index == 0) {
        text += "  - {name: timers, path: timers.so}\n";
    }
    if (options_.mesh) {
        text += "  - {name: mesh, path: " + mesh_plugin(index) +
                ", dead_threshold: " + options_.dead_threshold +
                (options_.mesh_options.empty() ? "" : ", " + options_.mesh_options) + "}}\n";
    }
    return text + serving(source_under_test());
}

/// Its file and the first of its options.
std::string Cluster::mesh_plugin(std::size_t index) const {
    if (options_.transport == Transport::notify) {
        return "meshpg.so, options: {heartbeat: 500ms";
    }
    std::string peers;
    for (std::size_t to = 0; to < nodes_.size(); ++to) {
        if (to != index) {
            peers += (peers.empty() ? "127.0.0.1:" : ",127.0.0.1:") +
                     std::to_string(links_.at({index, to})->port());
        }
    }
    return "mesh.so, options: {port: " + std::to_string(nodes_[index].mesh_port) + ", peers: \"" +
           peers + "\", heartbeat: 100ms";
}

void Cluster::start(std::size_t index) {
    auto& node = nodes_[index];
    BrokerOptions options{.config = config(index),
                          .data_directory = directory_.path() + "/" + node.name};
    if (index < options_.environments.size()) {
        options.environment = options_.environments[index];
    }
    node.process = std::make_unique<BrokerProcess>(std::move(options));
    node.api = std::make_unique<Api>(node.process->port());
}

void Cluster::kill9(std::size_t index) {
    auto& node = nodes_[index];
    node.api.reset();
    node.process->kill9();
    node.process.reset();
}

void Cluster::each_link(void (TcpProxy::*change)()) {
    for (const auto& [ends, link] : links_) {
        (link.get()->*change)();
    }
}

void Cluster::connected() {
    double running = 0;
    for (const auto& node : nodes_) {
        running += node.process ? 1 : 0;
    }
    const bool tcp = options_.transport == Transport::tcp;
    const std::string others = tcp ? "peers_connected" : "servers_alive";
    const std::string sent = "queen_mesh_notifications_sent_total{plugin=\"mesh\"}";
    std::map<std::size_t, double> so_far;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
        if (nodes_[i].process) {
            await(i, "queen_mesh_" + others + "{plugin=\"mesh\"}", running - 1);
            so_far[i] = tcp ? 0 : metric(i, sent);
        }
    }
    // meshpg publishes hints from the end of the turn in which it hears the first other broker;
    // what it says after it showed that one, it says at the end of that turn or later.
    for (const auto& [i, count] : so_far) {
        if (!tcp) {
            await(i, sent, count + 1);
        }
    }
    await_heartbeats(nodes_);
}

Exposition Cluster::metrics(std::size_t index) const {
    return parse_exposition(
        HttpClient(nodes_[index].process->port()).get("/metrics/prometheus").body);
}

/// Tests poll this, and parsing the whole page would cost more than everything else they do.
double Cluster::metric(std::size_t index, const std::string& series) const {
    const auto page = HttpClient(nodes_[index].process->port()).get("/metrics/prometheus").body;
    const auto at = page.find("\n" + series + " ");
    return at == std::string::npos ? 0 : std::strtod(&page[at + series.size() + 2], nullptr);
}

void Cluster::await(std::size_t index, const std::string& series, double at_least) const {
    EXPECT_TRUE(eventually([&] { return metric(index, series) >= at_least; }))
        << nodes_[index].name << ": " << series << " is " << metric(index, series) << ", not "
        << at_least;
}

double Cluster::await_total(const std::string& series, double at_least) const {
    double total = 0;
    eventually([&] {
        total = 0;
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            total += metric(i, series);
        }
        return total >= at_least;
    });
    return total;
}

void Cluster::await_at_most(std::size_t index, const std::string& series, double value) const {
    EXPECT_TRUE(eventually([&] { return metric(index, series) <= value; }))
        << nodes_[index].name << ": " << series << " is " << metric(index, series);
}

void Cluster::await_body(std::size_t index, const std::string& target,
                         const std::string& text) const {
    std::string body;
    EXPECT_TRUE(eventually([&] {
        body = HttpClient(nodes_[index].process->port()).get(target).body;
        return body.find(text) != std::string::npos;
    })) << body;
}

HttpClient Cluster::park(std::size_t at, const std::string& queue, const std::string& more,
                         const std::string& partition) const {
    return park_at(at, "/api/v1/pop/queue/" + queue +
                           (partition.empty() ? "" : "/partition/" + partition) +
                           "?wait=true&timeout=58000&" + more);
}

HttpClient Cluster::park_at(std::size_t at, const std::string& target,
                            const Headers& headers) const {
    // A resync makes parked pops poll, and a pop that is polling is not woken by a hint.
    EXPECT_TRUE(eventually([&] {
        return mesh_status(nodes_[at]).root()["hints"]["resync_pending"].boolean() == false;
    })) << "the resync does not end";
    const double before = metric(at, "queen_parked_pops");
    HttpClient client(nodes_[at].process->port(), std::chrono::seconds(70));
    client.start("GET", target, {}, headers);
    EXPECT_TRUE(eventually([&] { return metric(at, "queen_parked_pops") > before; }))
        << "not parked";
    return client;
}

double Cause::grown(const std::string& series) const {
    return cluster_.metric(broker_, series) - value(before_, series);
}

double Cause::await(const std::string& series, double at_least) const {
    cluster_.await(broker_, series, value(before_, series) + at_least);
    return grown(series);
}

void Cause::was_a_hint(const std::string& kind) const {
    await("queen_peer_hints_heard_total{kind=\"" + kind + "\"}");
    if (source_under_test() != "sqlscan") {
        EXPECT_GE(grown("queen_wakes_total{cause=\"event\"}"), 1)
            << "periodic wakes: " << grown("queen_wakes_total{cause=\"floor\"}");
    }
}

} // namespace queen::test
