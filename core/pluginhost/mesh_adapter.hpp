// pluginhost/mesh_adapter.hpp - presents the C table of a loaded mesh to the broker as a MeshLink.
// Outgoing hints reach the plugin unchanged. Each incoming hint is validated before the broker
// receives it.
//
// Hints are best effort, so the adapter recovers from every contract violation by dropping hints.
// It does not repeat a failed publish(), publishes nothing to a paused mesh, and skips invalid
// hints. It counts each of these cases.
#pragma once
#include "pluginhost/instance.hpp"

#include <queen/plugin/mesh.hpp>

#include <atomic>
#include <memory>
#include <span>

namespace queen::pluginhost {

/// Invariant: stop() is called once after each successful start(), and before destroy().
class MeshInstance final : public Instance {
public:
    static constexpr auto read = read_mesh_table;
    /// @thread main
    static std::expected<std::shared_ptr<MeshInstance>, std::string> create(Parts parts) {
        return make<MeshInstance>(std::move(parts));
    }
    ~MeshInstance() override;

    /// @errors throws an exception with a printable message. @thread main
    void start();
    void stop() noexcept; ///< @thread main
    bool listened() noexcept;
    void publish(std::span<const plugin::Hint> hints) noexcept;
    void stats(plugin::Stats& out) { collect(table_.stats, out); }
    void peers(plugin::Peers& out);

private:
    friend class Instance;
    MeshInstance(Parts parts, const queen_mesh& table)
        : Instance(std::move(parts)), table_(table) {}
    const void* extension(std::string_view id) const noexcept override;

    void hear(const queen_hint* hints, std::size_t count);
    static void host_heard(const queen_host* host, const queen_hint* hints, size_t count) noexcept;
    static void host_missed(const queen_host* host) noexcept;
    static const queen_host_mesh kHostMesh;

    const queen_mesh table_;
    std::atomic<bool> open_ = false;     ///< may receive: from start() until stop() returns
    std::atomic<bool> running_ = false;  ///< may publish: started and not stopping
    std::atomic<bool> listened_ = false; ///< the last result of the plugin's listened()
};

/// The broker's interface to a mesh. The mesh is started once, and the adapter passes no hints
/// before start() or after stop().
/// @thread start() and stop() main; the rest any
class MeshAdapter final : public plugin::MeshLink {
public:
    explicit MeshAdapter(std::shared_ptr<MeshInstance> instance) : instance_(std::move(instance)) {}

    void start() override { instance_->start(); }
    void stop() override { instance_->stop(); }
    /// Returns the last result while the plugin is paused, so that publish() counts the dropped
    /// hints.
    bool listened() const noexcept override { return instance_->listened(); }
    void publish(std::span<const plugin::Hint> hints) override { instance_->publish(hints); }
    void stats(plugin::Stats& out) override { instance_->stats(out); }
    void peers(plugin::Peers& out) override { instance_->peers(out); }

private:
    const std::shared_ptr<MeshInstance> instance_;
};

} // namespace queen::pluginhost
