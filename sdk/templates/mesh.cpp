// A mesh whose transport is a list of the instances in this process. That is enough for the
// conformance checks, but it connects no brokers: replace the list with your network.
#include <queen/plugin/entry.hpp>

#include <atomic>
#include <mutex>
#include <set>

namespace plugin = queen::plugin;

constexpr queen_option kOptions[] = {
    plugin::text("cluster", {.fallback = "default"}, "Instances with the same value are peers."),
};

class Mesh final : public plugin::MeshLink {
public:
    explicit Mesh(plugin::MeshPluginHost& host) : host_(host), cluster_(host.string("cluster")) {}

    // Open connections here. Hints from before a connection are lost, so both sides report that.
    void start() override {
        const std::lock_guard lock(mutex);
        started.insert(this);
        for_each_peer([this](Mesh& peer) {
            for (Mesh* side : {this, &peer}) {
                ++side->peers_;
                side->host_.missed();
            }
        });
    }

    // Join your threads here. The host must receive nothing afterwards.
    void stop() override {
        const std::lock_guard lock(mutex);
        for_each_peer([](Mesh& peer) { --peer.peers_; });
        started.erase(this);
        peers_ = 0;
    }

    bool listened() const noexcept override { return peers_ > 0; }

    // This must not block. Copy the hints to a bounded queue, and send them from your own thread.
    // The receiving side passes them to heard().
    void publish(std::span<const plugin::Hint> hints) override {
        const std::lock_guard lock(mutex);
        for_each_peer([&](Mesh& peer) { peer.host_.heard(hints); });
        published_ += hints.size();
    }

    void peers(plugin::Peers& out) override {
        const std::lock_guard lock(mutex);
        for_each_peer([&](Mesh&) {
            out.add({.address = "this process", .server_id = "", .connected = true, .alive = true});
        });
    }

    void stats(plugin::Stats& out) override {
        out.add("published_total", static_cast<double>(published_));
    }

private:
    // Requires `mutex`.
    template <class Visitor>
    void for_each_peer(const Visitor& visit) {
        for (Mesh* other : started) {
            if (other != this && other->cluster_ == cluster_ && started.contains(this)) {
                visit(*other);
            }
        }
    }

    static inline std::mutex mutex;
    static inline std::set<Mesh*> started;

    plugin::MeshHost& host_;
    const std::string cluster_;
    std::atomic<int> peers_{0};
    std::atomic<std::uint64_t> published_{0};
};

static std::unique_ptr<plugin::MeshLink> make(plugin::MeshPluginHost& host) {
    return std::make_unique<Mesh>(host);
}

QUEEN_PLUGIN("com.example.mine", "0.1.0", kOptions, QUEEN_MESH, plugin::mesh<make>)
