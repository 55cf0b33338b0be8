// meshpg/meshpg.hpp - implements the mesh plugin interface over LISTEN/NOTIFY by running a Channel
// on its own thread.
#pragma once
#include "channel.hpp"
#include "options.hpp"

#include <queen/plugin/mesh.hpp>

#include <atomic>
#include <memory>
#include <thread>

namespace queen::meshpg {

/// For brokers that can reach the database but not each other. It is slower than the TCP mesh, and
/// each batch of notifications costs a transaction in the database that holds the messages.
class MeshPg final : public plugin::MeshLink {
public:
    /// @errors ConfigError
    MeshPg(Options options, const Clock& clock, plugin::MeshHost& host, Log log,
           Session::Connect connect = Session::by_libpq);
    ~MeshPg() override;

    void start() override;
    void stop() override;
    bool listened() const noexcept override { return channel_.listened(); }
    void publish(std::span<const plugin::Hint> hints) override { channel_.publish(hints); }
    void stats(plugin::Stats& out) override { channel_.stats(out); }
    void peers(plugin::Peers& out) override { channel_.peers(out); }

private:
    void run() noexcept;

    const Options options_;
    const Log log_;
    Channel channel_;
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

} // namespace queen::meshpg
