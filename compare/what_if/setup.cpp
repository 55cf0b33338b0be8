#include "what_if/setup.hpp"

#include "base/text/formatted.hpp"
#include "cli/plugin_files.hpp"
#include "command_line.hpp"
#include "model/customers.hpp"
#include "settings/values.hpp"

#include <Poco/String.h>

namespace queen::bench::what_if {
namespace {

using namespace std::chrono_literals;

struct Change {
    std::string key, value;

    void expect(bool ok, const std::string& what) const {
        check_usage(ok,
                    ctl::printable(key) + " must be " + what + ", not " + settings::shown(value));
    }
    std::int64_t number(std::int64_t min = 0, std::int64_t max = INT32_MAX) const {
        const auto number = settings::parse_whole(value);
        expect(number && *number >= min && *number <= max,
               formatted("an integer from {} to {}", min, max));
        return *number;
    }
    Nanoseconds time() const {
        const auto time = settings::parse_duration(value);
        expect(time && *time >= 0s && *time <= 24h, "a time of up to a day, such as 200ms");
        return *time;
    }
    conformance::Rate rate() const {
        const auto rate = conformance::Rate::parse(value == "0" ? "" : value);
        expect(rate.has_value(), "a rate such as 100/m or 5/10s, or 0 for none");
        return *rate;
    }
    bool is(const std::string& yes, const std::string& no) const {
        expect(value == yes || value == no, yes + " or " + no);
        return value == yes;
    }
};

/// A word in capitals stands for a name, which `set` receives.
struct Option {
    std::string_view key;
    void (*set)(Setup&, const Change&, const std::string& name);
};

void set_keyed(Setup& setup, bool keyed) {
    // As candidates.keyed does by default.
    if (!setup.source_chosen && keyed != setup.rules.keyed &&
        setup.source.library == (keyed ? "hotlist.so" : "fairshare.so")) {
        setup.source = {};
    }
    setup.rules.keyed = keyed;
}

/// Another build of the plugin, or another script, keeps the options.
void set_source(Setup& setup, const std::string& file) {
    const auto plugin_of = [](const std::string& path) {
        return std::filesystem::path(ctl::is_script(path) ? ctl::kScriptLibrary : path).stem();
    };
    if (plugin_of(file) != plugin_of(setup.source.library)) {
        setup.source.options.clear();
    }
    if (ctl::is_script(file)) {
        setup.source.options.erase("script");
        setup.source.options[ctl::kScriptOption] = file;
    }
    setup.source.library = file;
    setup.source_chosen = true;
}

constexpr Option kSetupOptions[] = {
    {"slots", [](auto& s, auto& c, auto&) { s.workers.slots = c.number(1, replay::kMaxSlots); }},
    {"keyed", [](auto& s, auto& c, auto&) { set_keyed(s, c.is("true", "false")); }},
    {"limit.running", [](auto& s, auto& c, auto&) { s.rules.limit.running = c.number(); }},
    {"limit.rate", [](auto& s, auto& c, auto&) { s.rules.limit.rate = c.rate(); }},
    {"limit.burst", [](auto& s, auto& c, auto&) { s.rules.limit.burst = c.number(); }},
    {"limit.window",
     [](auto& s, auto& c, auto&) { s.rules.limit.sliding = c.is("sliding", "bucket"); }},
    {"limit_per_key.running",
     [](auto& s, auto& c, auto&) { s.rules.per_key.running = c.number(); }},
    {"limit_per_key.rate", [](auto& s, auto& c, auto&) { s.rules.per_key.rate = c.rate(); }},
    {"limit_per_key.burst", [](auto& s, auto& c, auto&) { s.rules.per_key.burst = c.number(); }},
    {"limit_per_key.window",
     [](auto& s, auto& c, auto&) { s.rules.per_key.sliding = c.is("sliding", "bucket"); }},
    {"running.KEY",
     [](auto& s, auto& c, auto& key) { s.rules.overrides[key].running = c.number(); }},
    {"rate.KEY", [](auto& s, auto& c, auto& key) { s.rules.overrides[key].rate = c.rate(); }},
    {"weight.KEY",
     [](auto& s, auto& c, auto& key) { s.rules.operator_weights[key] = c.number(1, 1'000); }},
    {"source", [](auto& s, auto& c, auto&) { set_source(s, c.value); }},
    {"source.OPTION", [](auto& s, auto& c, auto& name) { s.source.options[name] = c.value; }},
    {"processes",
     [](auto& s, auto& c, auto&) { s.workers.processes = c.number(1, replay::kMaxSlots); }},
    {"pop_batch", [](auto& s, auto& c, auto&) { s.workers.batch = c.number(); }},
    {"pop_partitions", [](auto& s, auto& c, auto&) { s.workers.partitions = c.number(1); }},
    {"round_trip", [](auto& s, auto& c, auto&) { s.workers.round_trip = c.time(); }},
    {"work_time", [](auto& s, auto& c, auto&) { s.work_time = c.time(); }},
};

/// A comma inside brackets belongs to a list.
std::vector<Change> parse_changes(const std::string& text) {
    std::vector<std::string> pairs(1);
    int depth = 0;
    for (const char c : text) {
        depth += c == '[' ? 1 : c == ']' ? -1 : 0;
        if (c == ',' && depth == 0) {
            pairs.emplace_back();
        } else {
            pairs.back() += c;
        }
    }
    std::vector<Change> changes;
    for (const std::string& pair : pairs) {
        const std::size_t equals = pair.find('=');
        check_usage(equals != std::string::npos,
                    "expected KEY=VALUE, not " + settings::shown(pair));
        changes.push_back(
            {Poco::trim(pair.substr(0, equals)), Poco::trim(pair.substr(equals + 1))});
    }
    // A new source drops the options of the previous one.
    std::stable_partition(changes.begin(), changes.end(),
                          [](const Change& change) { return change.key == "source"; });
    return changes;
}

void apply_change(Setup& setup, const Change& change) {
    std::vector<std::string> known;
    for (const Option& option : kSetupOptions) {
        const std::size_t name = std::min(option.key.find("KEY"), option.key.find("OPTION"));
        if (change.key.substr(0, name) == option.key.substr(0, name)) {
            const std::string rest = change.key.substr(std::min(name, change.key.size()));
            if (option.key.ends_with("KEY")) {
                check_key_exists(setup.keys, rest);
            }
            option.set(setup, change, rest);
            return;
        }
        known.emplace_back(option.key);
    }
    const std::string likely =
        change.key == "consumers" ? "slots" : settings::nearest(change.key, known);
    throw std::invalid_argument(
        settings::shown(change.key) + " is not an option; " +
        (likely.empty() ? "allowed: " + Poco::cat(std::string(", "), known.begin(), known.end())
                        : "did you mean " + likely + "?"));
}

} // namespace

void check_key_exists(std::span<const std::string> keys, const std::string& pattern) {
    check_usage(
        std::ranges::any_of(keys, [&](const auto& key) { return matches_key(pattern, key); }),
        "no key of the recording matches " + settings::shown(pattern) +
            (pattern.ends_with('*') ? "" : "; a prefix must end with *"));
}

Setup::Setup(const replay::Recording& recording)
    : queue(recording.queue), keys(recording.partitions), delivery(recording.delivery),
      rules(recording.rules), workers(recording.workers), source(recording.source) {}

void Setup::apply(const std::string& changes) {
    for (const Change& change : parse_changes(changes)) {
        apply_change(*this, change);
    }
}

conformance::Scenario Setup::scenario() const {
    check_usage(workers.slots > 0, "the recording does not show the workers; add --set slots=N");
    check_usage(delivery != DeliveryMode::cumulative || !rules.limited(),
                "limits need a queue with ackMode: individual");
    std::string file = !source.library.empty() ? source.library
                       : rules.keyed           ? "fairshare.so"
                                               : "hotlist.so";
    if (!source_chosen) { // not in the working directory: a file must not choose the code that runs
        const auto found = ctl::installed_plugin(file);
        check_usage(found.has_value(), "the queue's source " + settings::shown(file) +
                                           " is not installed here; add --set source=PATH");
        file = *found;
    }
    conformance::Target target = valid(ctl::find_target(file));
    check_usage(target.library.kinds.front() == QUEEN_CANDIDATES,
                settings::shown(file) + " is not a candidate source");
    for (const auto& option : target.library.options) {
        // The file of that name may have been edited since, or be another one.
        check_usage(source_chosen || !option.is_file() || !source.options.contains(option.name),
                    "the queue's source reads a file, which a recording does not contain; add "
                    "--set source=PATH with the script or library that served it");
    }
    target.options = source.options;
    target.queue = queue.empty() ? target.queue : queue;
    return {std::move(target), rules, delivery == DeliveryMode::unordered, workers};
}

} // namespace queen::bench::what_if
