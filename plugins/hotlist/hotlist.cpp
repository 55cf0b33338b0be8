#include "hotlist.hpp"

#include "impl.hpp"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

namespace queen::hotlist {

using plugin::Pick;
using plugin::ReadyState;
using plugin::Verdict;
using plugin::VerdictKind;

namespace {

/// While a cold ring's reseed is failing, a pop scans the database after this many selections of
/// names. Otherwise unmarked partitions would starve behind marked ones.
constexpr std::uint32_t kNamesInARow = 8;

/// Other pops cannot see a candidate while its claim runs, so the first round offers few spares.
/// A factor of 2 instead of 8 halved the p99 delivery latency of the `saturated` workload.
std::size_t names_for(const plugin::Take& take) {
    constexpr std::size_t kMinNames = 16;
    const std::size_t enough =
        take.keyed ? take.partitions : std::max(kMinNames, std::size_t{2} * take.partitions);
    return take.round == 0 ? std::min<std::size_t>(take.limit, enough) : take.limit;
}

/// A later round shows that the counts are stale, for example after another broker's marks for
/// drained partitions. Each round therefore covers eight times as many messages.
std::uint64_t messages_for(const plugin::Take& take) {
    const std::uint32_t shift = 3 * std::min(take.round, 3U);
    return std::min(take.messages, UINT64_MAX >> shift) << shift;
}

/// The slots of one take. Token n refers to slots[n - 1], and 0 to a partition found by a scan.
struct CheckedOutNames final : plugin::Cookie {
    ~CheckedOutNames() override {
        if (owns_scan) {
            ring->scanning = false;
        }
    }

    QueuePtr queue; ///< prevents a sweep of the queue and keeps its names valid
    RingPtr ring;
    std::vector<CheckedOut> slots;
    SteadyTime taken_at{};
    bool keyed = false;
    bool owns_scan = false; ///< it has set Ring::scanning
};

} // namespace

HotList::HotList(Options options, const Clock& clock, plugin::CandidateHost& host, Log log)
    : impl_(std::make_unique<Impl>(std::move(options), clock, host, std::move(log))) {}

HotList::~HotList() = default;

plugin::Readiness HotList::peek(const Scope& scope) {
    plugin::Readiness found;
    found.state = ReadyState::cold;
    const SteadyTime now = impl_->clock.now();
    impl_->queues.look(scope.queue.key, scope.group, [&](TrackedQueue& queue, Ring* ring) {
        if (ring == nullptr) {
            return;
        }
        queue.touch();
        ring->served(now);
        const Ring::Depth depth = ring->depth(now);
        found.partitions = depth.ready + depth.due_shards;
        found.messages = depth.ready_messages;
        found.next_due = depth.next_due;
        if (ring->floor().warm()) {
            found.state = found.partitions > 0 ? ReadyState::ready : ReadyState::nothing;
        }
    });
    if (found.state == ReadyState::nothing) {
        found.next_due = std::min(found.next_due, impl_->keep_alive_due(now));
    }
    return found;
}

void HotList::prioritized(const plugin::Queue& queue, std::string_view group,
                          std::span<const plugin::WaitingPriority> partitions) {
    urgent_.report(queue, group, partitions, impl_->clock.now());
}

plugin::Selection HotList::take(const plugin::Take& take, plugin::Names& out) {
    const SteadyTime now = impl_->clock.now();
    if (auto urgent = urgent_.take(take, out, now)) {
        return std::move(*urgent);
    }
    auto cookie = std::make_unique<CheckedOutNames>();
    cookie->taken_at = now;
    cookie->keyed = take.keyed;
    if (auto found = impl_->queues.find(take.scope.queue.key)) {
        cookie->ring = find_ring(*found.rings, take.scope.group);
        cookie->queue = std::move(found.queue);
    }
    if (cookie->ring == nullptr) {
        auto made = impl_->enlist(take.scope, now);
        cookie->queue = std::move(made.queue);
        cookie->ring = std::move(made.ring);
    }
    Ring& ring = *cookie->ring;
    cookie->queue->touch();
    ring.served(now);
    const bool warm = ring.floor().warm();
    if (!warm) {
        impl_->ask_for_walk(ring, now);
    }
    plugin::Selection selection;
    const bool starving = !warm && ring.floor().failures() > 0 &&
                          ring.names_in_a_row.load(std::memory_order_relaxed) >= kNamesInARow;
    if (!starving) {
        const Rules rules = impl_->rules_of(*ring.queue(), now);
        auto taken = ring.take(names_for(take), messages_for(take), now, rules, impl_->ages);
        cookie->slots = std::move(taken.slots);
        selection.holds_window = taken.held;
        selection.window = taken.held ? rules.window : Nanoseconds(0);
    }
    if (cookie->slots.empty()) {
        if (warm) {
            return selection; // no candidates
        }
        // On a large queue, concurrent scans would slow down the reseed that makes them
        // unnecessary.
        cookie->owns_scan = !ring.scanning.exchange(true);
        if (!cookie->owns_scan && ring.floor().failures() == 0) {
            selection.loading = true;
            return selection;
        }
        ring.names_in_a_row.store(0, std::memory_order_relaxed);
        impl_->counters.scans.add();
        selection.pick = Pick::scan;
        selection.cookie = std::move(cookie);
        return selection;
    }
    std::vector<Interner::Index> indices;
    std::vector<std::string_view> names(cookie->slots.size());
    indices.reserve(cookie->slots.size());
    for (const CheckedOut& slot : cookie->slots) {
        indices.push_back(ring.index_of(slot));
    }
    cookie->queue->names.names(indices.size(), indices.data(),
                               [&](std::size_t i, std::string_view name) { names[i] = name; });
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (!out.add(names[i], i + 1)) {
            break; // the rest get no verdict, so settle() treats them as not evaluated
        }
    }
    ring.names_in_a_row.fetch_add(1, std::memory_order_relaxed);
    impl_->counters.names_offered.add(names.size());
    impl_->trace(*ring.queue(), "take", ring.group(), names.size(), names.front());
    selection.pick = Pick::names;
    selection.cookie = std::move(cookie);
    return selection;
}

void HotList::settle(const Scope& scope, std::unique_ptr<plugin::Cookie> cookie,
                     std::span<const Verdict> verdicts) {
    if (urgent_.settle(scope, cookie.get(), verdicts, impl_->clock.now())) {
        return;
    }
    auto* const held = static_cast<CheckedOutNames*>(cookie.get());
    if (held == nullptr || held->ring->dropped.load(std::memory_order_relaxed)) {
        return;
    }
    Ring& ring = *held->ring;
    const SteadyTime now = impl_->clock.now();
    const Rules rules = impl_->rules_of(*ring.queue(), now);
    held->queue->touch();
    ring.served(now);

    static constexpr Verdict kNotEvaluated{};
    std::vector<const Verdict*> by_slot(held->slots.size(), &kNotEvaluated);
    std::vector<const Verdict*> found;
    std::vector<Interner::Known> ids;
    std::vector<Interner::Index> not_found;
    for (const Verdict& verdict : verdicts) {
        if (verdict.token == 0) {
            if (!verdict.partition.empty()) {
                found.push_back(&verdict);
            }
        } else if (verdict.token <= by_slot.size()) {
            by_slot[verdict.token - 1] = &verdict;
            if (verdict.partition_id.known()) {
                ids.push_back(
                    {ring.index_of(held->slots[verdict.token - 1]), verdict.partition_id});
            } else if (verdict.kind == VerdictKind::empty) {
                not_found.push_back(ring.index_of(held->slots[verdict.token - 1]));
            }
        }
    }
    held->queue->names.remember(ids);
    held->queue->names.not_found(not_found);
    // A candidate that a successful claim did not reach keeps its place. After a failed claim it
    // goes to the end, so that a partition that causes the failure cannot block the others.
    const bool claimed = std::ranges::any_of(by_slot, [](const Verdict* verdict) {
        return verdict->kind != VerdictKind::requeue || verdict->until != SteadyTime{};
    });
    // Those that were not evaluated stay ahead. Keys that got most have their next turn last.
    std::vector<std::size_t> order(by_slot.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::sort(order, {}, [&](std::size_t i) {
        return std::tuple(by_slot[i]->kind != VerdictKind::requeue,
                          held->keyed ? by_slot[i]->frames : 0, i);
    });
    for (const std::size_t i : order) {
        if (by_slot[i]->kind != VerdictKind::requeue || !claimed ||
            !ring.put_back(held->slots[i])) {
            ring.settle(held->slots[i], held->taken_at, *by_slot[i], now, rules);
        }
        impl_->report.count(by_slot[i]->kind);
    }
    if (!found.empty()) {
        std::vector<Interner::Index> indices(found.size());
        held->queue->names.intern(
            found.size(),
            [&](std::size_t i) {
                return Interner::Named{found[i]->partition, found[i]->partition_id};
            },
            indices.data());
        for (std::size_t i = 0; i < found.size(); ++i) {
            ring.found(indices[i], *found[i], now, rules);
            impl_->report.count(found[i]->kind);
        }
    }
    impl_->trace(*ring.queue(), "settle", ring.group(), verdicts.size());
    impl_->note(ring);
}

void HotList::mark(const plugin::Queue& queue, std::string_view group, plugin::Origin origin,
                   std::span<const plugin::Mark> marks) {
    (origin == plugin::Origin::peer ? impl_->counters.marks_remote : impl_->counters.marks_local)
        .add(marks.size());
    const auto found = impl_->queues.find(queue.key);
    if (!found || marks.empty()) {
        return;
    }
    found.queue->touch();
    const RingPtr only = group.empty() ? nullptr : find_ring(*found.rings, group);
    const std::span<const RingPtr> rings =
        group.empty() ? std::span<const RingPtr>(*found.rings)
                      : std::span<const RingPtr>(&only, only == nullptr ? 0 : 1);
    if (rings.empty()) {
        return; // no ring needs these marks, so do not store their names
    }
    const SteadyTime now = impl_->clock.now();
    std::vector<Interner::Index> indices(marks.size());
    std::size_t refused = 0;
    if (origin == plugin::Origin::peer) {
        refused = found.queue->names.intern_hearsay(
            marks.size(), [&](std::size_t i) { return marks[i].partition; }, indices.data());
        impl_->counters.marks_refused.add(refused);
    } else {
        found.queue->names.intern(
            marks.size(),
            [&](std::size_t i) {
                return Interner::Named{marks[i].partition, marks[i].partition_id};
            },
            indices.data());
    }
    std::vector<Ring::Marked> sorted;
    sorted.reserve(marks.size());
    for (std::size_t i = 0; i < marks.size(); ++i) {
        if (indices[i] == Interner::kNone) {
            continue;
        }
        const auto frames = std::min<std::uint64_t>(marks[i].frames, UINT32_MAX);
        sorted.push_back({indices[i], static_cast<std::uint32_t>(frames)});
    }
    std::sort(sorted.begin(), sorted.end(),
              [s = impl_->options.shards](const auto& a, const auto& b) {
                  return a.index % s < b.index % s;
              });
    const Rules rules = impl_->rules_of(*found.queue->facts, now);
    for (const RingPtr& ring : rings) {
        const std::size_t ready = ring->mark(sorted, now, rules);
        impl_->trace(*found.queue->facts, "mark", ring->group(), ready, marks.front().partition);
        if (refused > 0) {
            ring->floor().hasten(now);
            impl_->note(*ring, ring->floor().due());
        }
        impl_->note(*ring);
    }
}

void HotList::released(const plugin::Queue& queue, std::string_view group, const Uuid& partition_id,
                       bool covered) {
    const auto found = impl_->queues.find(queue.key);
    const RingPtr ring = found ? find_ring(*found.rings, group) : nullptr;
    if (ring == nullptr) {
        return;
    }
    found.queue->touch();
    const Interner::Index index = found.queue->names.find(partition_id);
    if (index != Interner::kNone && ring->released(index, covered, impl_->clock.now())) {
        impl_->wake(*ring, 1);
    }
}

void HotList::learn(const plugin::Queue& queue, std::string_view partition,
                    const Uuid& partition_id) {
    if (const auto found = impl_->queues.find(queue.key); found && !partition.empty()) {
        found.queue->touch();
        found.queue->names.intern(partition, partition_id);
    }
}

void HotList::forget(std::string_view tenant, std::string_view queue, std::string_view group) {
    for (const RingPtr& ring : impl_->queues.forget(tenant, queue, group, impl_->agenda)) {
        ring->retire();
    }
}

void HotList::configured(const plugin::Queue& queue, const plugin::QueueConfig& config) {
    bool shorter = false;
    impl_->queues.look(queue.key, {}, [&](TrackedQueue& tracked, Ring*) {
        tracked.touch();
        shorter = tracked.facts->rules.set(config);
    });
    if (!shorter) {
        return;
    }
    // Slots parked under the longer setting may be claimable now. The next tick makes them ready.
    const auto found = impl_->queues.find(queue.key);
    for (std::size_t i = 0; found && i < found.rings->size(); ++i) {
        Ring& ring = *(*found.rings)[i];
        ring.hasten(impl_->clock.now());
        impl_->note(ring);
    }
}

bool HotList::reseed_page(const Scope& scope, plugin::Ticket ticket,
                          std::span<const plugin::ReseedRow> rows) {
    const auto found = impl_->queues.find(scope.queue.key);
    const RingPtr ring = found ? find_ring(*found.rings, scope.group) : nullptr;
    if (ring == nullptr || !ring->floor().page(ticket)) {
        return false;
    }
    if (rows.empty()) {
        return true;
    }
    const SteadyTime now = impl_->clock.now();
    std::vector<Interner::Index> indices(rows.size());
    found.queue->names.intern(
        rows.size(),
        [&](std::size_t i) { return Interner::Named{rows[i].partition, rows[i].partition_id}; },
        indices.data());
    const std::size_t made_ready = ring->reseed(indices, now, impl_->rules_of(*ring->queue(), now));
    impl_->counters.reseed_rows.add(made_ready);
    impl_->trace(*ring->queue(), "reseed", ring->group(), made_ready, rows.front().partition);
    impl_->note(*ring);
    impl_->wake(*ring, made_ready);
    return true;
}

void HotList::reseed_done(const Scope& scope, plugin::Ticket ticket, bool complete) {
    const auto found = impl_->queues.find(scope.queue.key);
    const RingPtr ring = found ? find_ring(*found.rings, scope.group) : nullptr;
    const SteadyTime now = impl_->clock.now();
    const auto outcome =
        ring == nullptr ? ReseedFloor::Outcome{} : ring->floor().done(ticket, complete, now);
    switch (outcome.ended) {
    case ReseedFloor::Ended::unknown_ticket:
        // The scan's ring was dropped or replaced. A new ring runs its own full scan.
        impl_->counters.reseeds_dropped.add();
        return;
    case ReseedFloor::Ended::complete:
        (outcome.full ? impl_->counters.reseeds_full : impl_->counters.reseeds_window).add();
        if (outcome.full && found.queue->names.haunted()) {
            impl_->rebuild(scope.queue);
            return;
        }
        break;
    case ReseedFloor::Ended::failed:
        impl_->counters.reseeds_failed.add();
        impl_->report.walk_failed(*ring, outcome.failures);
        break;
    }
    impl_->note(*ring, ring->floor().due());
}

SteadyTime HotList::tick(SteadyTime now) {
    auto due = impl_->agenda.begin(now);
    impl_->hurry_some(now);
    std::size_t work = 0;
    for (auto& item : due) {
        if (work >= kMostWorkPerTick) {
            impl_->note(*item, now); // defer it to the next tick
            continue;
        }
        switch (item->kind()) {
        case Agenda::Kind::ring:
            work += impl_->tick_ring(std::static_pointer_cast<Ring>(std::move(item)), now);
            break;
        case Agenda::Kind::queue:
            impl_->tick_queue(std::move(item), now);
            break;
        }
    }
    if (impl_->report.summary_due(now)) {
        impl_->report.summary(now, impl_->queues, impl_->options.log_top);
    }
    const SteadyTime next = impl_->agenda.end();
    return impl_->unhurried == 0 ? next : std::min(next, now + Agenda::kSpacing);
}

bool HotList::missed() {
    impl_->missed = true;
    impl_->host.tick_at(impl_->clock.now());
    return true;
}

void HotList::stats(plugin::Stats& out) {
    impl_->report.stats(out, impl_->queues, impl_->ages, impl_->clock.now());
}

} // namespace queen::hotlist
