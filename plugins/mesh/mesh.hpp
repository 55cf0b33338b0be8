// mesh/mesh.hpp - implements the mesh plugin interface by running a Network on its own thread.
#pragma once
#include "network.hpp"
#include "options.hpp"

#include <queen/plugin/mesh.hpp>

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>

namespace queen::mesh {

/// Exchanges hints with every configured peer over TCP. Hints may be lost, duplicated or late
/// without harm: a hint only triggers a database read, and brokers also poll the database.
///
/// If the mesh is disabled or has no peers, it opens no port and starts no thread.
class Mesh final : public plugin::MeshLink {
public:
    /// @errors ConfigError; std::system_error if a file descriptor cannot be created
    Mesh(Options options, const Clock& clock, plugin::MeshHost& host, Log log,
         std::unique_ptr<Resolver> resolver = make_system_resolver());
    ~Mesh() override;

    void start() override;
    /// Sends the pending hints to connected peers, for up to 100 ms, before it closes the mesh.
    void stop() override;
    bool listened() const noexcept override {
        return network_ != nullptr && network_->outbox().listened();
    }
    void publish(std::span<const plugin::Hint> hints) override;
    void stats(plugin::Stats& out) override;
    void peers(plugin::Peers& out) override;

    std::uint16_t port() const noexcept; ///< after start(); 0: not listening

private:
    void warn() const;
    void run() noexcept;

    const Options options_;
    const Clock& clock_;
    const Log log_;
    std::unique_ptr<Resolver> resolver_;
    std::unique_ptr<Network> network_; ///< null when the mesh is disabled
    std::mutex stop_mutex_;
    std::condition_variable stop_;
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

} // namespace queen::mesh
