// A mesh between the brokers of one process. A hint arrives before publish() returns.
#include <queen/plugin/entry.hpp>

#include <atomic>
#include <mutex>
#include <set>

namespace {

namespace plugin = queen::plugin;

class ProcessMesh final : public plugin::MeshLink {
public:
    explicit ProcessMesh(plugin::MeshHost& host) : host_(host) {}

    void start() override {
        const std::lock_guard lock(members().mutex);
        members().hosts.insert(&host_);
        ++members().count;
    }
    void stop() override {
        const std::lock_guard lock(members().mutex);
        members().hosts.erase(&host_);
        --members().count;
    }
    bool listened() const noexcept override { return members().count > 1; }
    void publish(std::span<const plugin::Hint> hints) override {
        const std::lock_guard lock(members().mutex);
        for (plugin::MeshHost* peer : members().hosts) {
            if (peer != &host_) {
                peer->heard(hints);
            }
        }
    }

private:
    struct Members {
        std::mutex mutex;
        std::set<plugin::MeshHost*> hosts;
        std::atomic<int> count{0};
    };
    static Members& members() {
        static Members all;
        return all;
    }

    plugin::MeshHost& host_;
};

std::unique_ptr<plugin::MeshLink> make(plugin::MeshPluginHost& host) {
    return std::make_unique<ProcessMesh>(host);
}

} // namespace

QUEEN_PLUGIN("test.process-mesh", "1.0.0", plugin::kNoOptions, QUEEN_MESH, plugin::mesh<make>)
