#include "replay/queue_description.hpp"

#include "replay/fields.hpp"
#include "settings/values.hpp"

namespace queen::bench::replay {
namespace {

using namespace std::chrono_literals;
using conformance::Limit;
using conformance::QueueRules;
using conformance::Rate;

struct LimitNames {
    const char *running, *rate, *burst, *window;
};
constexpr LimitNames kQueueLimit{"maxRunning", "rate", "rateBurst", "rateWindow"};
constexpr LimitNames kKeyLimit{"maxInFlight", "partitionRate", "partitionRateBurst",
                               "partitionRateWindow"};

bool is_given(json::Value value) {
    return !value.is(json::Kind::missing) && !value.is(json::Kind::null);
}

std::optional<std::int64_t> read_count(json::Value object, const char* name, std::int64_t min = 0,
                                       std::int64_t max = INT32_MAX) {
    return is_given(object[name]) ? std::optional(read_integer(object[name], name, min, max))
                                  : std::nullopt;
}

std::optional<Rate> read_rate(json::Value object, const char* name) {
    const auto rate =
        object[name].is(json::Kind::string) ? Rate::parse(object[name].string()) : std::nullopt;
    if (!rate && is_given(object[name])) {
        throw Invalid(std::string(name) + R"( must be a rate such as "100/m" or "5/10s")");
    }
    return rate;
}

Limit read_limit(json::Value options, const LimitNames& names) {
    const json::Value window = options[names.window];
    if (is_given(window) && window.string() != "bucket" && window.string() != "sliding") {
        throw Invalid(std::string(names.window) + " must be bucket or sliding");
    }
    return {read_count(options, names.running).value_or(0),
            read_rate(options, names.rate).value_or(Rate()),
            read_count(options, names.burst).value_or(0), window.string() == "sliding"};
}

json::Value read_array(json::Value object, const char* name) {
    if (is_given(object[name]) && !object[name].is(json::Kind::array)) {
        throw Invalid(std::string(name) + " must be an array");
    }
    return object[name];
}

void write_unless_zero(json::Writer& out, const char* name, std::int64_t value) {
    if (value != 0) {
        out.key(name).integer(value);
    }
}

void write_limit(json::Writer& out, const Limit& limit, const LimitNames& names) {
    write_unless_zero(out, names.running, limit.running);
    if (limit.rate.count > 0) {
        out.key(names.rate).string(limit.rate.text());
    }
    write_unless_zero(out, names.burst, limit.burst);
    if (limit.sliding) {
        out.key(names.window).string("sliding");
    }
}

} // namespace

void read_queue_options(json::Value options, QueueRules& rules) {
    rules.keyed = read_flag(options["keyed"], "keyed");
    rules.limit = read_limit(options, kQueueLimit);
    rules.per_key = read_limit(options, kKeyLimit);
    rules.delay = read_count(options, "delayedProcessing").value_or(0) * 1s;
    rules.window = read_count(options, "windowBuffer").value_or(0) * 1s;
    rules.min_pop_wait = read_count(options, "minPopWaitTime").value_or(0) * 1ms;
}

void read_key_rules(json::Value keys, QueueRules& rules) {
    const json::Value overrides = read_array(keys, "overrides");
    for (std::size_t i = 0; i < overrides.size(); ++i) {
        const json::Value row = overrides.at(i);
        check_fields(row, "an override", {"key", "running", "rate", "burst"});
        rules.overrides[read_name(row["key"], "key")] = {
            read_count(row, "running"), read_count(row, "burst"), read_rate(row, "rate")};
    }
    const json::Value weights = read_array(keys, "weights");
    for (std::size_t i = 0; i < weights.size(); ++i) {
        const json::Value row = weights.at(i);
        auto& layer = row["setBy"].string() == "operator" ? rules.operator_weights : rules.weights;
        layer[read_name(row["key"], "key")] = read_integer(row["weight"], "weight", 1, 1'000);
    }
}

RecordedSource read_source(json::Value source) {
    if (!is_given(source)) {
        return {};
    }
    RecordedSource result{read_name(source["library"], "library")};
    if (result.library.contains('/')) { // a file must not choose the code that runs
        throw Invalid("library must be the name of a file in the plugin folders, not a path");
    }
    const json::Value options = source["options"];
    for (std::size_t i = 0; i < options.size(); ++i) {
        if (!options.value_at(i).is(json::Kind::string)) {
            throw Invalid("the source's options must be an object of strings");
        }
        result.options.emplace(options.key_at(i), options.value_at(i).string());
    }
    return result;
}

void note_affinity(Recording& recording) {
    const auto& options = recording.source.options;
    if (const auto option = options.find("affinity");
        option != options.end() && settings::parse_duration(option->second).value_or(0s) > 0s) {
        recording.unmodelled.insert("affinity");
    }
}

void read_description(json::Value header, Recording& recording) {
    check_fields(header["options"], "options",
                 {"keyed", kQueueLimit.running, kQueueLimit.rate, kQueueLimit.burst,
                  kQueueLimit.window, kKeyLimit.running, kKeyLimit.rate, kKeyLimit.burst,
                  kKeyLimit.window, "delayedProcessing", "windowBuffer", "minPopWaitTime"});
    read_queue_options(header["options"], recording.rules);
    read_key_rules(header, recording.rules);
    check_fields(header["source"], "source", {"library", "options"});
    recording.source = read_source(header["source"]);

    const json::Value workers = header["workers"];
    check_fields(workers, "workers",
                 {"slots", "processes", "batch", "partitions", "roundTrip", "estimated"});
    recording.workers = {read_count(workers, "slots", 0, kMaxSlots).value_or(0),
                         read_count(workers, "processes", 1, kMaxSlots).value_or(1),
                         read_count(workers, "batch").value_or(0),
                         read_count(workers, "partitions", 1).value_or(1)};
    if (is_given(workers["roundTrip"])) {
        recording.workers.round_trip = read_time(workers["roundTrip"], "roundTrip");
    }
    recording.workers_estimated = read_flag(workers["estimated"], "estimated");
    recording.opens = is_given(header["opens"]) ? read_time(header["opens"], "opens") : 0us;
    recording.closes = is_given(header["closes"]) ? read_time(header["closes"], "closes") : 0us;
    const json::Value unmodelled = read_array(header, "unmodelled");
    for (std::size_t i = 0; i < unmodelled.size(); ++i) {
        recording.unmodelled.insert(read_name(unmodelled.at(i), "unmodelled"));
    }
    note_affinity(recording);
}

void write_options(json::Writer& out, const QueueRules& rules) {
    if (rules.keyed) {
        out.key("keyed").boolean(true);
    }
    write_limit(out, rules.limit, kQueueLimit);
    write_limit(out, rules.per_key, kKeyLimit);
    write_unless_zero(out, "delayedProcessing", rules.delay / 1s);
    write_unless_zero(out, "windowBuffer", rules.window / 1s);
    write_unless_zero(out, "minPopWaitTime", rules.min_pop_wait / 1ms);
}

void write_override(json::Writer& out, const QueueRules::Override& values) {
    if (values.running) {
        out.key("running").integer(*values.running);
    }
    if (values.rate) {
        out.key("rate").string(values.rate->text());
    }
    if (values.burst) {
        out.key("burst").integer(*values.burst);
    }
}

void write_description(json::Writer& out, const Recording& recording) {
    const QueueRules& rules = recording.rules;
    write_options(out.key("options").begin_object(), rules);
    out.end_object().key("overrides").begin_array();
    for (const auto& [key, values] : rules.overrides) {
        write_override(out.begin_object().key("key").string(key), values);
        out.end_object();
    }
    out.end_array().key("weights").begin_array();
    for (const auto* layer : {&rules.weights, &rules.operator_weights}) {
        for (const auto& [key, weight] : *layer) {
            out.begin_object().key("key").string(key).key("weight").integer(weight);
            out.key("setBy").string(layer == &rules.weights ? "option" : "operator").end_object();
        }
    }
    out.end_array();
    if (!recording.source.library.empty()) {
        out.key("source").begin_object().key("library").string(recording.source.library);
        out.key("options").begin_object();
        for (const auto& [name, value] : recording.source.options) {
            out.key(name).string(value);
        }
        out.end_object().end_object();
    }
    const conformance::WorkerPool& workers = recording.workers;
    out.key("workers").begin_object().key("slots").integer(workers.slots);
    if (workers.batch > 0) {
        out.key("batch").integer(workers.batch).key("partitions").integer(workers.partitions);
    } else {
        out.key("processes").integer(workers.processes);
    }
    out.key("roundTrip").integer(workers.round_trip / 1us);
    out.key("estimated").boolean(recording.workers_estimated).end_object();
    out.key("opens").integer(recording.opens.count());
    out.key("closes").integer(recording.closes.count());
    if (!recording.unmodelled.empty()) {
        out.key("unmodelled").begin_array();
        for (const std::string& name : recording.unmodelled) {
            out.string(name);
        }
        out.end_array();
    }
}

} // namespace queen::bench::replay
