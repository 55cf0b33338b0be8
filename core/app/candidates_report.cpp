#include "app/candidates_report.hpp"

#include "app/experiment_report.hpp"
#include "base/json/fields.hpp"
#include "base/text/text.hpp"
#include "broker/candidates/canary_history.hpp"
#include "broker/candidates/counted_source.hpp"

#include <algorithm>
#include <cmath>

namespace queen::app {
namespace {

/// {kind: count} of what a plugin did wrong; what never happened is left out.
void write_faults(json::Writer& writer, const pluginhost::FaultCounts& faults) {
    writer.begin_object();
    for (std::size_t kind = 0; kind < pluginhost::kFaultKinds; ++kind) {
        if (const auto count = faults.by_kind.at(kind); count > 0) {
            writer.key(to_string(static_cast<pluginhost::Fault>(kind)))
                .integer(static_cast<std::int64_t>(count));
        }
    }
    writer.end_object();
}

void write_isolation(json::Writer& writer, const SourceHealth* health) {
    writer.key("process");
    if (health == nullptr) {
        writer.null().key("lastFailure").null();
        return;
    }
    constexpr std::array kStates{"running", "late", "dead"};
    writer.string(kStates.at(static_cast<std::size_t>(health->state()))).key("lastFailure");
    const auto failure = health->last_failure();
    failure ? writer.string(failure->text) : writer.null();
}

void write_plugin_fields(json::Writer& writer, const pluginhost::PluginStatus& status,
                         const CandidateFigures& figures) {
    writer.key("name").string(status.name).key("id").string(status.id);
    writer.key("version").string(status.version).key("loaded").boolean(status.loaded);
    writer.key("paused").boolean(status.paused).key("verdict").string(status.verdict);
    write_faults(writer.key("faults"), status.faults);
    write_isolation(writer, status.health.get());
    figures.write(writer.key("stats"));
}

void write_cost_fields(json::Writer& writer, const broker::PopCost& cost) {
    const auto count = [&](std::string_view name, const Counter& counter) {
        writer.key(name).integer(static_cast<std::int64_t>(counter.value()));
    };
    count("polls", cost.polls);
    count("probes", cost.probes);
    count("claims", cost.claims);
    count("scans", cost.scans);
    count("emptyClaims", cost.empty_claims);
    count("messages", cost.messages);
    writer.key("claimSeconds").number(cost.claim_seconds);
    writer.key("lagSeconds").number(cost.lag_seconds);
}

void write_canary_history(json::Writer& writer, const broker::CanaryHistory& history) {
    writer.begin_array();
    for (const auto& minute : history.minutes(SystemClock::wall())) {
        writer.begin_object().key("timestamp").string(format_micros(minute.start));
        writer.key("seconds").number(minute.covered.count());
        writer.key("calls").integer(minute.work.calls);
        writer.key("messages").integer(minute.work.messages);
        writer.key("claimSeconds").number(minute.work.claim_seconds);
        writer.key("lagSeconds").number(minute.work.lag_seconds).end_object();
    }
    writer.end_array();
}

void write_arm(json::Writer& writer, std::string_view arm, const broker::Serving& serving,
               int percent) {
    writer.begin_object().key("arm").string(arm).key("source").string(serving.name);
    writer.key("percent").integer(percent).key("cost").begin_object();
    write_cost_fields(writer, serving.cost);
    writer.end_object();
    if (serving.history) {
        write_canary_history(writer.key("history"), *serving.history);
    }
    writer.end_object();
}

void write_route(json::Writer& writer, const broker::Sources::Route& route) {
    writer.begin_object().key("queue").string(route.queue);
    writer.key("tenant").raw(route.tenant.empty() ? "null" : json::quoted(route.tenant));
    if (route.b) {
        writer.key("split").begin_array();
        write_arm(writer, "a", *route.a, 100 - route.percent);
        write_arm(writer, "b", *route.b, route.percent);
        writer.end_array().key("mode").string(route.a->experiment ? "experiment" : "canary");
        write_stop(writer.key("stopped"), *route.a->stop);
        if (route.a->experiment) {
            write_experiment(writer.key("experiment"), route);
        }
    } else {
        writer.key("source").string(route.a->name);
    }
    writer.end_object();
}

void write_source(json::Writer& writer, broker::CountedSource& source,
                  const pluginhost::PluginStatus& status) {
    CandidateFigures figures;
    source.stats(figures);
    write_plugin_fields(writer.begin_object(), status, figures);
    writer.key("starved").integer(static_cast<std::int64_t>(source.counters().starved.value()));
    write_cost_fields(writer.key("cost").begin_object(), source.cost());
    writer.key("reseedPages").integer(static_cast<std::int64_t>(status.reseed_pages));
    writer.key("pluginSeconds").number(std::chrono::duration<double>(status.busy).count());
    writer.end_object().end_object();
}

} // namespace

void CandidateFigures::add(std::string_view name, double value) {
    if (name.empty() || name.size() > kLongestName) {
        return;
    }
    const auto known =
        std::ranges::find_if(all_, [&](const auto& figure) { return figure.first == name; });
    if (known != all_.end()) {
        known->second = value;
    } else if (all_.size() < kMost) {
        all_.emplace_back(name, value);
    }
}

std::optional<double> CandidateFigures::value(std::string_view name) const {
    const auto known =
        std::ranges::find_if(all_, [&](const auto& figure) { return figure.first == name; });
    return known == all_.end() ? std::nullopt : std::optional(known->second);
}

void CandidateFigures::write(json::Writer& writer) const {
    writer.begin_object();
    for (const auto& [name, value] : all_) {
        writer.key(name);
        if (std::isfinite(value)) {
            writer.number(value);
        } else {
            writer.null();
        }
    }
    writer.end_object();
}

void write_plugin(json::Writer& writer, const pluginhost::PluginStatus& status,
                  const CandidateFigures& figures) {
    write_plugin_fields(writer.begin_object(), status, figures);
    writer.end_object();
}

void write_candidates(json::Writer& writer, const broker::Sources::Table& sources,
                      const std::vector<pluginhost::PluginStatus>& plugins,
                      const std::vector<broker::ClusterRoutes::Warning>& warnings) {
    writer.begin_object().key("default").string(sources.fallback->name);
    writer.key("keyed").string(sources.keyed->name);
    writer.key("sources").begin_array();
    for (const auto& serving : sources.unsplit) {
        const auto status =
            std::ranges::find(plugins, serving->name, &pluginhost::PluginStatus::name);
        if (status != plugins.end()) { // a reload may just have removed it
            write_source(writer, serving->counted, *status);
        }
    }
    writer.end_array().key("routes").begin_array();
    for (const auto& route : sources.routes) {
        write_route(writer, route);
    }
    writer.end_array().key("differences").begin_array();
    for (const auto& [difference, since] : warnings) {
        writer.begin_object().key("route").string(difference.route);
        json::write_fields(writer.key("brokers"), difference.brokers);
        writer.key("since").string(format_micros(since));
        writer.key("message").string(describe(difference)).end_object();
    }
    writer.end_array().end_object();
}

void write_status(json::Writer& writer, const std::vector<pluginhost::PluginStatus>& plugins) {
    writer.begin_array();
    for (const auto& plugin : plugins) {
        writer.begin_object().key("name").string(plugin.name).key("path").string(plugin.path);
        writer.key("id").string(plugin.id).key("version").string(plugin.version);
        writer.key("kinds").begin_array();
        for (const auto& kind : plugin.kinds) {
            writer.string(kind);
        }
        writer.end_array().key("loaded").boolean(plugin.loaded);
        writer.key("paused").boolean(plugin.paused).key("verdict").string(plugin.verdict);
        writer.key("faults");
        write_faults(writer, plugin.faults);
        write_isolation(writer, plugin.health.get());
        writer.end_object();
    }
    writer.end_array();
}

} // namespace queen::app
