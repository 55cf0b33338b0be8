// pluginhost/timers_adapter.hpp - presents the C table of a loaded timer driver to the broker as a
// TimerDriver, and forwards the driver's database calls to the broker's timer store.
//
// Each accepted call gets exactly one result, even while the driver is paused. If the driver fails
// to process a result, that result is not delivered again. The host releases any batch in it, which
// requeues the rows, and calls tick() within a second so that the driver can reset its state.
//
// A paused driver receives no scheduled() calls. The host remembers the earliest due time and
// reports it after the pause.
#pragma once
#include "pluginhost/instance.hpp"

#include <queen/plugin/timers.hpp>

#include <atomic>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <unordered_map>

namespace queen::pluginhost {

/// Holds the store that serves a driver's calls. It is empty until the broker provides one.
/// @thread any
class TimerStoreSlot {
public:
    void set(std::weak_ptr<plugin::TimerHost> store) {
        const std::lock_guard lock(mutex_);
        store_ = std::move(store);
    }
    std::shared_ptr<plugin::TimerHost> get() const {
        const std::lock_guard lock(mutex_);
        return store_.lock();
    }

private:
    mutable std::mutex mutex_;
    std::weak_ptr<plugin::TimerHost> store_;
};

/// Invariant: `batches_` holds the batches that the driver has received and not yet released.
/// Locks: `mutex_` is a leaf; neither the driver nor the store is called while it is held.
class TimersInstance final : public Instance {
public:
    static constexpr auto read = read_timers_table;
    /// @thread main
    static std::expected<std::shared_ptr<TimersInstance>, std::string>
    create(Parts parts, std::shared_ptr<const TimerStoreSlot> store);
    ~TimersInstance() override;

    void stop() noexcept; ///< @thread main
    void scheduled(SteadyTime earliest) noexcept;
    void answered(plugin::TimerCall call, const plugin::TimerAnswer& answer) noexcept;
    void tick_if_due(SteadyTime now) override;
    void stats(plugin::Stats& out) { collect(table_.stats, out); }

private:
    friend class Instance;
    TimersInstance(Parts parts, const queen_timers& table,
                   std::shared_ptr<const TimerStoreSlot> store)
        : Instance(std::move(parts)), table_(table), store_(std::move(store)) {}
    const void* extension(std::string_view id) const noexcept override;

    void missed(SteadyTime earliest) noexcept;
    void release(plugin::TimerBatch batch);
    bool begin_claim(plugin::TimerCall call);
    void end_claim(plugin::TimerCall call);
    bool holds(plugin::TimerBatch batch) const;
    bool holds(plugin::TimerBatch batch, const std::uint32_t* segments, std::size_t count) const;
    template <class Ask>
    static int32_t ask(const queen_host* host, const char* verb, Ask&& ask) noexcept;

    static int32_t host_due(const queen_host* host, uint64_t call, uint64_t shards,
                            uint32_t cap) noexcept;
    static int32_t host_claim(const queen_host* host, uint64_t call, uint64_t shards, int64_t lease,
                              uint32_t rows, uint32_t rows_per_tenant) noexcept;
    static int32_t host_fire(const queen_host* host, uint64_t call, uint64_t batch,
                             const uint32_t* segments, size_t count) noexcept;
    static int32_t host_fail(const queen_host* host, uint64_t call, uint64_t batch,
                             const uint32_t* segments, size_t count, int64_t backoff,
                             queen_str error, int32_t counted, int32_t most) noexcept;
    static int32_t host_dead_letter(const queen_host* host, uint64_t call, uint64_t batch,
                                    int32_t most) noexcept;
    static void host_release(const queen_host* host, uint64_t batch) noexcept;
    static const queen_host_timers kHostTimers;

    const queen_timers table_;
    const std::shared_ptr<const TimerStoreSlot> store_;
    std::atomic<bool> stopping_ = false; ///< stop() has been called
    std::atomic<bool> stopped_ = false;  ///< stop() has returned; new database calls are rejected
    std::atomic<std::int64_t> missed_{INT64_MAX}; ///< earliest due time not yet reported
    mutable std::mutex mutex_;
    std::unordered_map<plugin::TimerBatch, std::size_t> batches_; ///< batch -> segment count
    std::multiset<plugin::TimerCall> claims_;                     ///< claims in progress
};

/// The broker's interface to a timer driver. Contract violations are counted and do not reach the
/// caller. Time that the driver spends in database calls does not count against its budget.
/// @thread stop() main; the rest any
class TimersAdapter final : public plugin::TimerDriver {
public:
    explicit TimersAdapter(std::shared_ptr<TimersInstance> instance)
        : instance_(std::move(instance)) {}

    void stop() override { instance_->stop(); }
    void scheduled(SteadyTime earliest) override { instance_->scheduled(earliest); }
    void answered(plugin::TimerCall call, const plugin::TimerAnswer& answer) override {
        instance_->answered(call, answer);
    }
    /// The broker does not need this function, because PluginHost::run_ticks() ticks the instance.
    SteadyTime tick(SteadyTime now) override {
        instance_->tick_if_due(now);
        return instance_->tick_due();
    }
    void stats(plugin::Stats& out) override { instance_->stats(out); }

private:
    const std::shared_ptr<TimersInstance> instance_;
};

} // namespace queen::pluginhost
