// pluginhost/instance.hpp - the state that plugin instances of all kinds have: the `self` pointer,
// the options, the guard and the host table. Each kind's subclass is declared with its adapter.
#pragma once
#include "base/result.hpp"
#include "pluginhost/guard.hpp"
#include "pluginhost/host_services.hpp"
#include "pluginhost/library.hpp"
#include "pluginhost/options.hpp"

#include <queen/plugin/abi.h>
#include <queen/plugin/convert.hpp>

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace queen::pluginhost {

/// The maximum length in bytes of a name that crosses the ABI. The broker limits all names to this.
inline constexpr std::size_t kMostNameBytes = 255;

/// Whether a name from a plugin is valid: it is not too long, contains no NUL, and has a non-null
/// pointer unless it is empty. An empty name is valid.
bool sound_name(const queen_str& name) noexcept;
/// Whether PostgreSQL accepts a name that a source has offered.
bool is_partition_name(std::string_view name) noexcept;

/// Invariant: `self_` is valid once create() has succeeded. destroy() is called exactly once, after
/// all other calls.
class Instance {
public:
    struct Parts {
        std::string name;
        settings::Place place; ///< location of the plugin's entry in the configuration
        std::shared_ptr<const Library> library;
        OptionValues options;
        GuardLimits limits;
        HostServices services;
    };
    Instance(const Instance&) = delete;
    Instance& operator=(const Instance&) = delete;
    virtual ~Instance() = default;

    const std::string& name() const noexcept { return parts_.name; }
    const Library& library() const noexcept { return *parts_.library; }
    const OptionValues& options() const noexcept { return parts_.options; }
    void* self() const noexcept { return self_; }
    Guard& guard() noexcept { return guard_; }
    const Clock& clock() const noexcept { return *parts_.services.clock; }

    /// The time of the next tick, or max() for none. The plugin can move it earlier with tick_at().
    SteadyTime tick_due() const noexcept { return plugin::time_from_c(tick_due_.load()); }
    /// Calls tick() if it is due. @thread ticker
    virtual void tick_if_due(SteadyTime /*now*/) {}

protected:
    explicit Instance(Parts parts);

    /// Reads the function table with Kind::read(), constructs a Kind and calls the plugin's
    /// create().
    /// @return the instance, or a printable error message
    template <class Kind, class... More>
    static std::expected<std::shared_ptr<Kind>, std::string> make(Parts parts, More... more);

    /// The delay before the next tick after a call has failed. The value is a guess.
    static constexpr Nanoseconds kAfterFault = std::chrono::seconds(1);

    using Create = void* (*)(const queen_host*, queen_error*);
    using Destroy = void (*)(void*);
    using Tick = int64_t (*)(void*, int64_t);
    std::optional<std::string> begin(Create create);
    /// Calls the plugin's destroy(). A subclass calls this from its destructor, as its last call
    /// into the plugin.
    void end(Destroy destroy) noexcept;
    /// Lowers `earliest` to `when` if that is earlier.
    static void pull_forward(std::atomic<std::int64_t>& earliest, SteadyTime when) noexcept;
    void pull_tick(SteadyTime when) noexcept { pull_forward(tick_due_, when); }
    void ask_for_tick(SteadyTime when) noexcept; ///< pull_tick(), and notifies the ticker
    void run_tick(Tick tick, SteadyTime now);
    /// Runs a call that can fail with its own error message. `body` receives the queen_error to
    /// fill in and returns whether it succeeded. The call is not measured, because create() and
    /// start() may be slow.
    /// @return a printable error with the location of the invalid option, or nullopt on success
    template <class Body>
    std::optional<std::string> refusal_of(std::string_view function, Body&& body) const;
    void collect(void (*stats)(void*, void*, queen_stat_fn), plugin::Stats& out);
    /// Runs a call that has no time budget. Counts an exception and returns false if it throws.
    template <class Body>
    bool unmeasured(std::string_view function, Body&& body) noexcept;

    /// Returns the host table with this id, or nullptr if it is not available to this plugin kind.
    virtual const void* extension(std::string_view id) const noexcept = 0;
    const HostServices& services() const noexcept { return parts_.services; }

    template <class Kind>
    static Kind& of(const queen_host* host) noexcept {
        return static_cast<Kind&>(*static_cast<Instance*>(host->self));
    }
    /// Runs a callback from the plugin and catches the broker's exceptions. They must not unwind
    /// through the plugin's stack frames, which may be C code.
    template <class Kind, class Body>
    static void serve(const queen_host* host, Body&& body) noexcept;
    /// Implements tick_at() for the host tables that have it.
    static void host_tick_at(const queen_host* host, int64_t when) noexcept;

private:
    std::string problem_of(const std::string& option, const std::string& message) const;
    std::string problem_of(const queen_error& error, std::string_view silent) const;

    static int64_t host_now(const queen_host* host) noexcept;
    static void host_log(const queen_host* host, int32_t level, queen_str text) noexcept;
    static int32_t host_option_int(const queen_host* host, const char* name, int64_t* out) noexcept;
    static int32_t host_option_str(const queen_host* host, const char* name,
                                   queen_str* out) noexcept;
    static const void* host_extension(const queen_host* host, const char* id) noexcept;
    static queen_str host_conninfo(const queen_host* host) noexcept;
    static const queen_host_database kHostDatabase;

    const Parts parts_;
    std::mutex conninfos_mutex_;      ///< a leaf lock
    std::set<std::string> conninfos_; ///< every version returned stays valid for the plugin
    Guard guard_;
    queen_host host_{};
    void* self_ = nullptr;
    std::atomic<std::int64_t> tick_due_{INT64_MAX};
};

template <class Kind, class... More>
std::expected<std::shared_ptr<Kind>, std::string> Instance::make(Parts parts, More... more) {
    const auto table = Kind::read(parts.library->table());
    if (!table) {
        return std::unexpected(problem(parts.place, parts.name, "",
                                       parts.library->path() + " " + table.error().message));
    }
    std::shared_ptr<Kind> instance(new Kind(std::move(parts), *table, std::move(more)...));
    if (auto refused = instance->begin(table->create)) {
        return std::unexpected(std::move(*refused));
    }
    return instance;
}

template <class Body>
std::optional<std::string> Instance::refusal_of(std::string_view function, Body&& body) const {
    queen_error error{};
    error.size = sizeof error;
    try {
        const PluginCall running(name(), function);
        if (body(&error)) {
            return std::nullopt;
        }
    } catch (const std::exception& e) {
        return problem_of("", std::string("cannot start: ") + e.what());
    } catch (...) {
        return problem_of("", "cannot start: an exception of unknown type");
    }
    return problem_of(error, std::string(function) + "() failed without an error message");
}

template <class Kind, class Body>
void Instance::serve(const queen_host* host, Body&& body) noexcept {
    try {
        body(of<Kind>(host));
    } catch (const std::exception& e) {
        of<Kind>(host).guard().count(Fault::exception, e.what());
    }
}

template <class Body>
bool Instance::unmeasured(std::string_view function, Body&& body) noexcept {
    // No exception may propagate beyond the plugin boundary.
    try {
        const PluginCall running(name(), function);
        body();
        return true;
    } catch (const std::exception& e) {
        guard_.count(Fault::exception, e.what());
    } catch (...) {
        guard_.count(Fault::exception, std::string(function) + ": an exception of unknown type");
    }
    return false;
}

} // namespace queen::pluginhost
