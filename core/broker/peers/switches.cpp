#include "broker/peers/switches.hpp"

#include "base/await.hpp"
#include "broker/work_probe.hpp"
#include "store/database.hpp"

#include <array>

namespace queen::broker {
namespace {

using namespace store;

/// The first reload comes early, for a broker that could not read the switches at startup.
constexpr std::chrono::milliseconds kFirstReload{5'000};

const Query<SwitchStates()> kReadSwitches{
    "read_switches", "select *, queen.kv_enabled_v1() from queen.read_switches_v1()", kRead};
const Query<void(Text key, bool enabled)> kStore{
    "set_switch", "select queen.set_switch_v1($1, $2)" QUEEN_REPLICATED};

struct Switch {
    bool SwitchStates::* state;
    std::string_view database_key, hint_subject, log_name;
};

/// In the order of SwitchKey.
constexpr std::array<Switch, 5> kSwitches{{
    {&SwitchStates::maintenance, "maintenance_mode", "maintenance", "push maintenance"},
    {&SwitchStates::pop_maintenance, "pop_maintenance_mode", "pop_maintenance", "pop maintenance"},
    {&SwitchStates::timers_schedule, "timers_schedule_enabled", "timers_schedule",
     "timer scheduling"},
    {&SwitchStates::timers_fire, "timers_fire_enabled", "timers_fire", "timer firing"},
    {&SwitchStates::kv, "kv_enabled", "kv", "key-value store"},
}};

const Switch& switch_of(SwitchKey key) {
    return kSwitches.at(static_cast<std::size_t>(key));
}

} // namespace

std::string_view subject_of(SwitchKey key) {
    return switch_of(key).hint_subject;
}

Task<> Switches::reload(PendingJob::Request request) {
    const auto turn = co_await turn_.lock();
    request.reset();
    const auto states = co_await database_.run(kReadSwitches());
    if (states) {
        apply(*states);
    } else if (!failing_ && options_.log) {
        options_.log("cannot reload the switches, keeping pop_maintenance=" +
                     std::string(pops_paused() ? "on" : "off") + " reason=\"" +
                     states.error().message + "\"");
    }
    failing_ = !states;
}

void Switches::request_reload() {
    if (auto request = pending_reload_.request()) {
        spawn(reload(std::move(request)));
    }
}

Task<> Switches::run(std::stop_token stop) {
    for (auto delay = std::min(kFirstReload, options_.interval);; delay = options_.interval) {
        const bool due = co_await sleep_until(ticker_, workers_, clock_.now() + delay, stop);
        if (!due) {
            co_return;
        }
        request_reload();
    }
}

Task<> Switches::follow(WorkProbe& probe, std::stop_token stop) {
    for (;;) {
        co_await probe.wait_for(WorkProbe::kSwitches, stop);
        if (stop.stop_requested()) {
            co_return;
        }
        request_reload();
    }
}

Task<Result<void>> Switches::set(SwitchKey key, bool enabled) {
    const auto turn = co_await turn_.lock();
    auto stored = co_await database_.run(kStore(switch_of(key).database_key, enabled));
    if (!stored) {
        request_reload();
        co_return stored;
    }
    SwitchStates states = known();
    states.*switch_of(key).state = enabled;
    apply(states);
    if (options_.stored) {
        options_.stored(key, enabled);
    }
    co_return {};
}

void Switches::apply(const SwitchStates& states) {
    const SwitchStates before = cached_.exchange({states}).states;
    for (std::size_t i = 0; i < kSwitches.size(); ++i) {
        const bool enabled = states.*kSwitches[i].state;
        if (enabled == before.*kSwitches[i].state) {
            continue;
        }
        if (options_.log) {
            options_.log(std::string(kSwitches[i].log_name) + (enabled ? " on" : " off"));
        }
        if (options_.changed) {
            options_.changed(static_cast<SwitchKey>(i), enabled);
        }
    }
}

} // namespace queen::broker
