#include "simulation/simulated_cluster.hpp"

#include "support/paths.hpp"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <stdexcept>
#include <utility>

namespace queen::test {
namespace {

/// A sequence holds the time, because every session sees its value at once.
constexpr const char* kInstallClock = R"sql(
CREATE UNLOGGED SEQUENCE public.virtual_time;
SELECT setval('public.virtual_time', 1);
DO $$
DECLARE
    v_column record;
BEGIN
    EXECUTE format($f$CREATE OR REPLACE FUNCTION queen._clock() RETURNS timestamptz LANGUAGE sql VOLATILE
                      RETURN timestamptz %L + pg_sequence_last_value('public.virtual_time') * interval '1 us'$f$,
                   now());
    FOR v_column IN SELECT * FROM information_schema.columns WHERE table_schema = 'queen' AND column_default = 'now()'
    LOOP
        EXECUTE format('ALTER TABLE queen.%I ALTER %I SET DEFAULT queen._clock()', v_column.table_name,
                       v_column.column_name);
    END LOOP;
END $$)sql";

/// A broker that needs more rounds at one instant is in a busy loop.
constexpr int kMaxRoundsPerInstant = 10'000;

} // namespace

std::string name_of(Topology topology) {
    switch (topology) {
    case Topology::one_broker:
        return "one_broker";
    case Topology::two_brokers:
        return "two_brokers";
    case Topology::two_with_mesh:
        return "two_with_mesh";
    }
    return {};
}

struct SimulatedCluster::Broker {
    app::ReloadRequests reloads;
    ManualTicker* ticker = nullptr; ///< owned by `app`
    std::unique_ptr<app::BrokerApp> app;
    std::uint64_t progress = 0;
};

class SimulatedCluster::Exchange final : public http::Exchange {
public:
    Exchange(SimulatedCluster& cluster, OnReply on_reply, std::stop_token gone)
        : cluster_(cluster), on_reply_(std::move(on_reply)), gone_(std::move(gone)) {}

    void reply(http::Reply reply, std::function<void()> undelivered) override {
        reply.charge.reset();
        if (!gone()) {
            cluster_.after({}, std::bind_front(on_reply_, std::move(reply)));
        } else if (undelivered) {
            undelivered();
        }
    }
    bool gone() const noexcept override { return gone_.stop_requested(); }
    void watch(std::function<void()> on_gone) override {
        watch_.emplace(gone_, std::move(on_gone));
    }

private:
    SimulatedCluster& cluster_;
    const OnReply on_reply_;
    const std::stop_token gone_;
    std::optional<std::stop_callback<std::function<void()>>> watch_;
};

SimulatedCluster::SimulatedCluster(const Options& options) {
    sql(kInstallClock);
    while (brokers_.size() < (options.topology == Topology::one_broker ? 1U : 2U)) {
        const auto loaded =
            settings::load_text("simulation", configuration(options, brokers_.size()), {}, {});
        if (!loaded) {
            throw std::runtime_error(loaded.error().front());
        }
        Broker& broker = *brokers_.emplace_back(std::make_unique<Broker>());
        auto ticker = std::make_unique<ManualTicker>(clock_);
        broker.ticker = ticker.get();
        auto started =
            app::BrokerApp::start(*loaded, broker.reloads, {}, {clock_, std::move(ticker)});
        if (!started) {
            throw std::runtime_error(started.error().message);
        }
        broker.app = std::move(*started);
        run_for(std::chrono::milliseconds(370)); // so that the brokers' periodic jobs alternate
    }
}

SimulatedCluster::~SimulatedCluster() = default;

std::string SimulatedCluster::configuration(const Options& options, std::size_t index) const {
    const std::string name = "broker-" + std::to_string(index);
    std::string yaml = "listen: 127.0.0.1:0\nserver_id: " + name + "\n";
    yaml += "data: " + (std::filesystem::path(folder_.path()) / name).string() + "\n";
    yaml += "database: {url: \"" + conninfo_ + "\", sessions: 6}\n";
    yaml += "enqueue: {poll_interval: 0s}\nanalytics: {enabled: false}\n";
    yaml += "plugin_folders: [" + build_path("plugins") + ", " + build_path("fixtures") + "]\n";
    std::string plugins;
    if (options.topology == Topology::two_with_mesh) {
        plugins += "{name: mesh, path: process_mesh.so}, ";
    }
    if (const std::string& source = options.source; !source.empty()) {
        plugins += "{name: " + source + ", path: " + source + ".so, options: {" +
                   options.source_options + "}}";
        yaml += "candidates: {routes: [{queue: '*', source: " + source + "}]}\n";
    }
    return yaml + "extra_plugins: [" + plugins + "]\n" + options.settings;
}

std::chrono::milliseconds SimulatedCluster::now() const {
    return std::chrono::floor<std::chrono::milliseconds>(clock_.now() - start_);
}

void SimulatedCluster::send(Request request, OnReply on_reply, std::stop_token gone) {
    const std::size_t mark = request.target.find('?');
    brokers_.at(request.broker)
        ->app->handler()
        .handle({.method = std::move(request.method),
                 .path = "/api/v1" + request.target.substr(0, mark),
                 .query = mark == std::string::npos ? "" : request.target.substr(mark + 1),
                 .headers = {{"Host", "127.0.0.1"}, {"Content-Type", "application/json"}},
                 .body = std::move(request.body)},
                std::make_shared<Exchange>(*this, std::move(on_reply), std::move(gone)));
}

std::string SimulatedCluster::call(Request request) {
    const std::string target = request.target;
    std::optional<http::Reply> response;
    send(std::move(request), [&response](const http::Reply& reply) { response = reply; });
    for (run_for({}); !response;) {
        run_for(std::chrono::milliseconds(10));
    }
    if (response->status >= 300) {
        throw std::runtime_error(target + ": " + response->body);
    }
    return response->body;
}

void SimulatedCluster::after(std::chrono::milliseconds delay, std::function<void()> action) {
    callbacks_.at(clock_.now() + delay, std::move(action));
}

void SimulatedCluster::run_for(std::chrono::milliseconds duration) {
    const SteadyTime end = clock_.now() + duration;
    for (;;) {
        do {
            run_until_idle();
        } while (callbacks_.run_one());
        if (clock_.now() >= end) {
            return;
        }
        SteadyTime next = std::min(end, callbacks_.next().value_or(end));
        for (const auto& broker : brokers_) {
            next = std::min(next, broker->ticker->next().value_or(end));
        }
        set_time(std::chrono::ceil<std::chrono::milliseconds>(next));
    }
}

/// One broker may give another work through the mesh, so it ends with a round in which none has had
/// any.
void SimulatedCluster::run_until_idle() {
    for (int round = 0; round < kMaxRoundsPerInstant; ++round) {
        bool worked = false;
        for (const auto& broker : brokers_) {
            const std::uint64_t progress = broker->app->wait_until_idle();
            worked |= std::exchange(broker->progress, progress) != progress;
            worked |= broker->ticker->run_one();
        }
        if (!worked) {
            return;
        }
    }
    throw std::runtime_error("a broker keeps working although no time passes");
}

void SimulatedCluster::set_time(SteadyTime time) {
    clock_.set(time);
    sql("SELECT setval('public.virtual_time', " + std::to_string(now().count() * 1000 + 1) + ")");
}

} // namespace queen::test
