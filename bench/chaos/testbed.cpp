#include "chaos/testbed.hpp"

#include "base/json/json.hpp"

namespace queen::bench {

namespace {

/// An isolated source serves alone on one broker, and as a canary on the other.
std::string sources_of(bool has_canary) {
    return std::string("\nextra_plugins: [{name: isolated, path: hotlist.so, isolate: true}]\n") +
           (has_canary ? "candidates: {routes: [{queue: '*', split: {a: hotlist, b: isolated}}]}"
                       : "candidates: {default: isolated}");
}

} // namespace

LinkedBroker::LinkedBroker(const std::string& directory, const std::string& name,
                           const std::string& queend, const std::string& spool_directory)
    : link_(directory + "/" + name + "-link") {
    reservation_.bind(Poco::Net::SocketAddress("127.0.0.1", 0), /*reuseAddress=*/true,
                      /*reusePort=*/false);
    options_ = {.config = "database: {sessions: 6, url: " + json::quoted(link_.conninfo()) + "}" +
                          sources_of(!spool_directory.empty()),
                .data_directory = directory + "/" + name,
                // Without a mesh, a broker finds the other's messages at its next reseed.
                .environment = {"QUEEN_SERVER_ID=" + name, "QUEEN_HOTLIST_RESEED_MS=1000"},
                .program = queend,
                .port = reservation_.address().port()};
    if (!spool_directory.empty()) {
        options_.environment.push_back("FILE_BUFFER_DIR=" + spool_directory);
    }
}

void LinkedBroker::start() {
    test::BrokerOptions options = options_;
    if (process_) { // applying the schema again would be most of the cost of a restart
        options.environment.emplace_back("QUEEN_APPLY_SCHEMA=false");
    }
    process_ = std::make_unique<test::BrokerProcess>(std::move(options));
}

Testbed::Testbed(const std::string& queend)
    : spool_disk(directory.path() + "/disk", 2U << 20U), postgres(directory.path()),
      brokers{{{directory.path(), "direct", queend, ""},
               {directory.path(), "spooling", queend, spool_disk.path() + "/spool"}}} {
    restore_links();
    for (LinkedBroker& broker : brokers) {
        broker.start();
    }
}

void Testbed::restore_links() {
    const std::string primary = postgres.socket_directory();
    postgres.replication().route_to(primary);
    application.route_to(primary);
    for (LinkedBroker& broker : brokers) {
        broker.link().route_to(primary);
    }
}

void Testbed::check_brokers() {
    for (LinkedBroker& broker : brokers) {
        if (const auto status = broker.process().wait({})) {
            throw std::runtime_error("a broker exited with status " + std::to_string(*status));
        }
    }
}

} // namespace queen::bench
