#include "broker/candidates/sources.hpp"

#include "base/assert.hpp"
#include "base/clock.hpp"
#include "base/splitmix.hpp"
#include "broker/candidates/canary_history.hpp"
#include "broker/candidates/counted_source.hpp"
#include "broker/claims/claim_result.hpp"
#include "broker/experiments/experiment.hpp"
#include "broker/experiments/split_stop.hpp"
#include "model/hash.hpp"
#include "settings/routes.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using Seconds = std::chrono::duration<double>;

const ServingPtr& named(const Sources::Table& table, std::string_view name) {
    const auto found = std::ranges::find(table.unsplit, name, &Serving::name);
    QUEEN_ASSERT(found != table.unsplit.end(), "a route names a source that is not loaded");
    return *found;
}

ServingPtr polled(ServingPtr serving) {
    serving->cost.polls.add();
    serving->counted.cost().polls.add();
    return serving;
}

ServingPtr make_unsplit(const Sources::Entry& entry, const Sources::Table& old) {
    for (const auto& serving : old.unsplit) {
        if (serving->name == entry.name && serving->counted.wraps(entry.source)) {
            return serving;
        }
    }
    return std::make_shared<Serving>(entry.name,
                                     std::make_shared<CountedSource>(entry.source, entry.health));
}

ServingPtr make_arm(const Serving& unsplit, ServingPtr other, const Split& split, std::size_t arm) {
    auto serving = std::make_shared<Serving>(
        unsplit.name, std::static_pointer_cast<CountedSource>(unsplit.source), split, arm);
    serving->other_arm = std::move(other);
    return serving;
}

Split make_split(const settings::RouteSettings& route, const Sources::Route& made,
                 const std::string& content_of_b) {
    const auto stop =
        std::make_shared<SplitStop>(digest_of({{route.tenant, route.queue, content_of_b}}));
    if (route.period == Nanoseconds{0}) {
        return {stop};
    }
    // While a reload rolls out, brokers with different texts then disagree about the order at
    // random, so that neither arm is blamed for the work of another source.
    const std::string seed = route.targets.empty() ? route.tenant + "/" + route.queue : made.text;
    const Criterion criterion{route.keys.empty() ? route.decide : "wait", route.keys, route.targets,
                              route.guard};
    return {stop, std::make_shared<Experiment>(made.digest,
                                               Design{Schedule(seed, route.period), criterion})};
}

Sources::Route make_route(const settings::RouteSettings& route, const Sources::Table& table,
                          const Sources::Table& old) {
    const auto& a = named(table, route.sources.front());
    const auto& b = named(table, route.sources.back());
    const std::string text = settings::format_route(route);
    const std::string& content_of_b = table.entry(b->name).content;
    const std::string digest = digest_of({{text, table.entry(a->name).content, content_of_b}});
    Sources::Route made{route.queue, route.tenant, a, nullptr, 0, text, digest};
    if (route.sources.size() == 1) {
        return made;
    }
    const auto same = std::ranges::find(old.routes, digest, &Sources::Route::digest);
    if (same != old.routes.end() && same->a->source == a->source && same->b->source == b->source) {
        return *same;
    }
    const Split split = same != old.routes.end() ? Split{same->a->stop, same->a->experiment}
                                                 : make_split(route, made, content_of_b);
    made.a = make_arm(*a, b, split, 0);
    made.b = make_arm(*b, a, split, 1);
    made.percent = route.percent;
    return made;
}

} // namespace

Serving::Serving(std::string plugin_name, const std::shared_ptr<CountedSource>& counted_source,
                 const Split& part_of, std::size_t arm_index)
    : name(std::move(plugin_name)), source(counted_source), counted(*counted_source),
      stop(part_of.stop), experiment(part_of.experiment), arm(arm_index),
      history(stop && !experiment ? std::make_shared<CanaryHistory>(SystemClock::wall())
                                  : nullptr) {}

bool Serving::is_compared() const noexcept {
    return stop && stop->allows_arm_b();
}

SourceHealth::State Serving::state() const noexcept {
    return counted.health() != nullptr ? counted.health()->state() : SourceHealth::State::running;
}

void Serving::count_probe(const plugin::Scope& scope) const {
    cost.probes.add();
    counted.cost().probes.add();
    if (experiment && is_compared()) {
        experiment->record(scope, arm, {.calls = 1}, experiment->now());
    } else if (history) {
        history->record({.calls = 1}, SystemClock::wall());
    }
}

void Serving::count_claim(const plugin::Scope& scope, plugin::Pick pick, const ClaimResult& result,
                          Nanoseconds elapsed) const {
    const auto now = experiment ? experiment->now() : SystemClock::wall();
    std::uint64_t messages = 0;
    Seconds lag{0};
    Experiment::Deliveries deliveries{.keyed = result.traits && result.traits->keyed,
                                      .unordered = result.unordered};
    for (const auto& partition : result.partitions) {
        for (const auto& segment : partition.segments) {
            lag += std::max<Seconds>(now - segment.created_at, Seconds{0}) * segment.take;
            if (experiment) {
                deliveries.parts.push_back({partition.partition, segment.take, segment.created_at,
                                            segment.priority, segment.attempt > 1});
            }
        }
        messages += partition.messages();
    }
    for (PopCost* sum : {&cost, &counted.cost()}) {
        sum->claims.add();
        sum->scans.add(pick == plugin::Pick::scan ? 1 : 0);
        sum->empty_claims.add(messages == 0 ? 1 : 0);
        sum->messages.add(messages);
        sum->claim_seconds.fetch_add(Seconds(elapsed).count(), std::memory_order_relaxed);
        sum->lag_seconds.fetch_add(lag.count(), std::memory_order_relaxed);
    }
    if (experiment && is_compared()) {
        experiment->record(scope, arm,
                           {.messages = static_cast<double>(messages),
                            .lag_seconds = lag.count(),
                            .claim_seconds = Seconds(elapsed).count(),
                            .calls = 1},
                           now, deliveries);
    } else if (history) {
        history->record({.calls = 1,
                         .messages = static_cast<std::int64_t>(messages),
                         .claim_seconds = Seconds(elapsed).count(),
                         .lag_seconds = lag.count()},
                        now);
    }
}

const Sources::Entry& Sources::Table::entry(std::string_view name) const {
    return *std::ranges::find(entries, name, &Entry::name);
}

Sources::Sources(const std::vector<Entry>& entries, std::string_view default_name,
                 HasWindow has_window)
    : has_window_(std::move(has_window)) {
    replace(entries, default_name, {});
}

void Sources::replace(const std::vector<Entry>& entries, std::string_view default_name,
                      const std::vector<settings::RouteSettings>& routes,
                      std::string_view keyed_name) {
    const auto old = table(); // outlives the lock, because releasing it may destroy a plugin
    auto next = std::make_shared<Table>();
    for (const Entry& entry : entries) {
        next->unsplit.push_back(make_unsplit(entry, *old));
        next->entries.emplace_back(entry).source = next->unsplit.back()->source;
    }
    next->fallback = named(*next, default_name);
    next->keyed = keyed_name.empty() ? next->fallback : named(*next, keyed_name);
    for (const auto& route : routes) {
        next->routes.push_back(make_route(route, *next, *old));
    }
    const std::lock_guard lock(mutex_);
    table_ = std::move(next);
}

std::shared_ptr<const Sources::Table> Sources::table() const {
    const std::lock_guard lock(mutex_);
    return table_;
}

ServingPtr Sources::serving(const plugin::Scope& scope, bool keyed) const {
    return polled(choose(*table(), scope.queue, keyed));
}

ServingPtr Sources::stand_in(const Serving& failed, bool keyed) const {
    if (failed.is_compared() && failed.other_arm->state() == SourceHealth::State::running) {
        return polled(failed.other_arm);
    }
    const auto current = table();
    const std::string_view id = keyed ? "queen.fairshare" : "queen.hotlist";
    // Only the first instance inside the broker stands in, so a pop never goes round in a circle.
    const auto shipped = std::ranges::find_if(
        current->entries, [id](const Entry& entry) { return entry.id == id && !entry.health; });
    const bool can_serve = shipped != current->entries.end() && shipped->source != failed.source;
    return can_serve ? polled(named(*current, shipped->name)) : nullptr;
}

Sources::Entry Sources::entry_for(const plugin::Queue& queue, bool keyed) const {
    const auto current = table();
    return current->entry(choose(*current, queue, keyed)->name);
}

void Sources::count_finished(const plugin::Scope& scope, double jobs, double seconds) const {
    const auto current = table();
    if (const Route* route = route_of(*current, scope.queue);
        route != nullptr && route->a->experiment && route->a->is_compared()) {
        Experiment& experiment = *route->a->experiment;
        const WallTime now = experiment.now();
        experiment.record(scope, experiment.design().schedule.arm_at(now),
                          {.finished = jobs, .finish_seconds = seconds}, now);
    }
}

const Sources::Route* Sources::route_of(const Table& table, const plugin::Queue& queue) {
    const auto route = std::ranges::find_if(table.routes, [&](const Route& candidate) {
        return (candidate.tenant.empty() || candidate.tenant == queue.tenant) &&
               settings::matches_pattern(candidate.queue, queue.name);
    });
    return route == table.routes.end() ? nullptr : &*route;
}

const ServingPtr& Sources::choose(const Table& table, const plugin::Queue& queue,
                                  bool keyed) const {
    const Route* route = route_of(table, queue);
    if (route == nullptr) {
        return keyed ? table.keyed : table.fallback;
    }
    if (!route->b) {
        return route->a;
    }
    // Sources time a windowBuffer differently, so such a queue would distort the comparison.
    if (has_window_ && has_window_(queue.key)) {
        return named(table, route->a->name);
    }
    if (!route->a->is_compared()) {
        return route->a;
    }
    const auto& experiment = route->a->experiment;
    using enum SourceHealth::State;
    if (experiment && (route->a->state() == dead || route->b->state() == dead)) {
        experiment->leave_out(experiment->now());
    }
    // What the other arm delivers in a late arm's period counts for neither, so the late one loses.
    const ServingPtr& wanted = choose_arm(*route);
    const ServingPtr& other = wanted == route->a ? route->b : route->a;
    return wanted->state() != running && other->state() == running ? other : wanted;
}

const ServingPtr& Sources::choose_arm(const Route& split) const {
    if (const auto& experiment = split.a->experiment) {
        return experiment->design().schedule.arm_at(experiment->now()) == 0 ? split.a : split.b;
    }
    // Alternating could fall in step with the consumers, and give one arm all the empty polls.
    const auto roll =
        static_cast<int>(splitmix(draws_.fetch_add(1, std::memory_order_relaxed)) % 100);
    return roll < split.percent ? split.b : split.a;
}

} // namespace queen::broker
