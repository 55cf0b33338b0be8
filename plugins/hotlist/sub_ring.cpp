#include "sub_ring.hpp"

#include <algorithm>
#include <utility>

namespace queen::hotlist {
namespace {

using plugin::Verdict;
using plugin::VerdictKind;

std::int64_t count(SteadyTime time) noexcept {
    return time.time_since_epoch().count();
}

/// Converts a window to the unit of Slot::held_ms; 0 for none. The database stores whole seconds.
std::uint32_t in_ms(Nanoseconds window) noexcept {
    const auto ms = std::chrono::ceil<std::chrono::milliseconds>(window).count();
    return ms <= 0 ? 0 : static_cast<std::uint32_t>(std::min<std::int64_t>(ms, UINT32_MAX));
}

std::uint32_t plus(std::uint32_t batch, std::uint32_t frames) noexcept {
    return batch > UINT32_MAX - frames ? UINT32_MAX : batch + frames;
}

/// The messages that a slot has received during a claim, less those that the claim has seen. It is
/// never 0, because that would let an ack clear the slot.
std::uint32_t marked_since(const CheckedOut& entry, std::uint32_t batch,
                           std::uint64_t taken) noexcept {
    const std::uint64_t seen = std::max<std::uint64_t>(entry.batch, taken);
    return batch > seen ? static_cast<std::uint32_t>(batch - seen) : 1;
}

} // namespace

SubRing::~SubRing() {
    retire();
}

void SubRing::retire() {
    const std::lock_guard lock(mutex_);
    if (Totals* const totals = std::exchange(totals_, nullptr)) {
        totals->add(Totals::ready, -std::int64_t{ready_count_}, stripe_);
        totals->add(Totals::wheel, -std::int64_t{wheel_count_}, stripe_);
        totals->add(Totals::in_flight, -std::int64_t{in_flight_count_}, stripe_);
    }
}

// ---- events -------------------------------------------------------------------------------------

std::size_t SubRing::mark(std::span<const Marked> marks, SteadyTime now, const Rules& rules,
                          ReadyOrder& order) {
    const std::lock_guard lock(mutex_);
    std::size_t made_ready = 0;
    for (const Marked& mark : marks) {
        Slot& one = slot(mark.local);
        ++one.epoch;
        // A ready or in-flight slot may hold older messages even if its count is zero, so its
        // window does not restart.
        if (one.state == State::idle || (one.state == State::wheel && one.batch == 0)) {
            one.first_mark = count(now);
        }
        const std::uint32_t before = one.batch;
        one.batch = plus(one.batch, mark.frames);
        one.last_news = count(now);
        one.walked = false;
        const bool full = rules.only_window() && one.batch >= rules.window_batch;
        switch (one.state) {
        case State::idle:
            if (rules.delay.count() > 0) {
                park(mark.local, now + rules.delay + rules.pad);
            } else if (rules.only_window() && !full) {
                park(mark.local, SteadyTime(Nanoseconds(one.first_mark)) + rules.window,
                     in_ms(rules.window));
            } else {
                make_ready(mark.local, now, full ? in_ms(rules.window) : 0, order);
                ++made_ready;
            }
            break;
        case State::ready:
            ready_messages_count_ += thought(one) - std::max(before, one.left);
            break;
        case State::wheel:
            // A mark never shortens a delay. On a queue that is not deferred, a wait that ends
            // within `pad` is cut short, because the lease has probably expired already.
            if (full || (!rules.deferred() && one.at <= count(now + rules.pad))) {
                make_ready(mark.local, now, full ? in_ms(rules.window) : 0, order);
                ++made_ready;
            } else if (rules.only_window() && one.held_ms != 0 && one.drained && before == 0 &&
                       one.batch > 0) {
                // The slot was parked after a delivery that drained the partition, and this is the
                // first message since. Restart the window, or the message would be delivered early
                // and alone when the old window ends.
                park(mark.local, now + rules.window, in_ms(rules.window));
            } else if (one.awaits_recheck && one.at > count(now + rules.lease_recheck)) {
                // The lease may have ended at another broker; a new message cancels the backoff.
                push_cell(deadlines_, mark.local, now + rules.lease_recheck);
            }
            break;
        case State::in_flight:
            break; // the new epoch prevents the verdict from clearing the slot
        }
    }
    publish();
    return made_ready;
}

std::size_t SubRing::drain(SteadyTime now, ReadyOrder& order, std::size_t most) {
    if (due() > count(now)) {
        return 0; // the common case, without a lock
    }
    const std::lock_guard lock(mutex_);
    std::size_t made_ready = 0;
    while (made_ready < most) {
        Heap* const heap = next_heap();
        if (heap == nullptr || heap->front().due > count(now)) {
            break;
        }
        const Local local = heap->front().local;
        pop_cell(*heap);
        Slot& one = slots_[local];
        one.rechecking = one.awaits_recheck;
        make_ready(local, now, one.held_ms, order);
        ++made_ready;
    }
    publish();
    return made_ready;
}

void SubRing::take(Wanted& wanted, std::int64_t no_younger_than, std::uint16_t shard,
                   SteadyTime now, const Rules& rules, ReadyAges& ages,
                   std::vector<CheckedOut>& out) {
    const std::lock_guard lock(mutex_);
    while (wanted.names > 0 && (wanted.first || wanted.messages > 0) && first_ != kNoSlot) {
        const Local local = first_;
        Slot& one = slots_[local];
        if (one.at > no_younger_than) {
            break;
        }
        const bool held = rules.config_fresh && window_over(one, now, rules);
        if (wanted.first) {
            wanted.held = held;
        } else if (held != wanted.held) {
            wanted.differs = true;
            break;
        }
        unlink_head();
        enter(one, State::in_flight);
        // A flag left from an older claim would let the next full ack clear a slot with a backlog.
        one.drained = false;
        ++one.visit;
        one.released = false;
        ages.add(std::max(Nanoseconds(0), now - SteadyTime(Nanoseconds(one.at))));
        out.push_back({one.epoch, local, one.visit, shard, one.batch});
        wanted.first = false;
        --wanted.names;
        wanted.messages -= std::min<std::uint64_t>(wanted.messages, thought(one));
    }
    publish();
}

void SubRing::settle(const CheckedOut& entry, SteadyTime taken_at, const Verdict& verdict,
                     SteadyTime now, const Rules& rules, ReadyOrder& order) {
    const std::lock_guard lock(mutex_);
    const Local local = entry.local;
    Slot& one = slots_[local];
    if (one.state != State::in_flight || one.visit != entry.visit) {
        return; // a reseed has made the slot ready since this checkout, so the verdict is void
    }
    const bool has_news = one.epoch != entry.epoch;
    const bool quiet = !has_news && !one.released;
    const bool rechecked = one.rechecking;
    one.rechecking = rechecked && verdict.kind == VerdictKind::requeue;
    switch (verdict.kind) {
    case VerdictKind::took_leased:
    case VerdictKind::took_acked:
        one.batch = has_news ? marked_since(entry, one.batch, verdict.frames) : 0;
        one.first_mark = one.last_news = count(now);
        one.drained = verdict.drained;
        one.walked = false;
        one.left =
            verdict.drained
                ? 0
                : static_cast<std::uint32_t>(std::min<std::uint64_t>(verdict.frames, UINT32_MAX));
        if (verdict.kind == VerdictKind::took_leased) {
            one.lease_end = count(verdict.until);
            park_leased(local, verdict.until, quiet, /*again=*/false, now, rules);
        } else if (rules.only_window()) {
            // A batch was just delivered, so a new window starts for the next messages.
            park(local, now + rules.window, in_ms(rules.window));
        } else if (verdict.drained && !has_news && !rules.deferred()) {
            clear(one);
        } else {
            make_ready(local, now, 0, order);
        }
        break;
    case VerdictKind::empty:
        settle_empty(local, quiet, taken_at, now, rules, order);
        break;
    case VerdictKind::leased:
        if (one.released) { // the lease that the claim saw may be the one that has ended
            make_ready(local, now, 0, order);
            break;
        }
        park_leased(local, verdict.until, quiet, rechecked, now, rules); // never cleared
        break;
    case VerdictKind::requeue:
        one.batch = 0;
        make_ready(local, now, one.held_ms, order); // what matured stays so
        break;
    }
    publish();
}

bool SubRing::put_back(const CheckedOut& entry) {
    const std::lock_guard lock(mutex_);
    Slot& one = slots_[entry.local];
    if (one.state != State::in_flight || one.visit != entry.visit) {
        return false;
    }
    Local* link = &first_;
    for (std::size_t steps = 0; *link != kNoSlot && slots_[*link].at < one.at; ++steps) {
        if (steps == kLongestSearch) {
            return false;
        }
        link = &slots_[*link].next;
    }
    link_ready(entry.local, *link);
    publish();
    return true;
}

void SubRing::settle_empty(Local local, bool quiet, SteadyTime taken_at, SteadyTime now,
                           const Rules& rules, ReadyOrder& order) {
    Slot& one = slots_[local];
    one.left = 0;
    if (!quiet) {
        make_ready(local, now, 0, order); // messages may have arrived since the claim
        return;
    }
    // Compare with the time of the checkout, not with `now`. A slow claim may have found nothing
    // because of a delay that has ended since.
    const SteadyTime ghost_at = SteadyTime(Nanoseconds(one.last_news)) +
                                std::max(rules.delay, rules.window) + 2 * rules.pad + kGhostSlack;
    if (!rules.deferred() || taken_at >= ghost_at) {
        clear(one);
    } else if (rules.delay.count() > 0) {
        const Nanoseconds soon = std::clamp(rules.delay, kLeastEmptyRevisit, kMostEmptyRevisit);
        const Nanoseconds since = now - SteadyTime(Nanoseconds(one.last_news));
        park(local,
             now + (one.walked ? std::clamp(since / kWalkedRevisitPart, soon, kMostWalkedRevisit)
                               : soon));
    } else {
        park(local, now + kLeastEmptyRevisit);
    }
}

void SubRing::found(Local local, const Verdict& verdict, SteadyTime now, const Rules& rules,
                    ReadyOrder& order) {
    const std::lock_guard lock(mutex_);
    Slot& one = slot(local);
    const bool more = verdict.kind == VerdictKind::took_acked && !verdict.drained;
    const bool leased = verdict.kind == VerdictKind::leased;
    switch (one.state) {
    case State::idle:
        if (verdict.kind == VerdictKind::took_leased || (leased && !one.released)) {
            one.drained = verdict.kind == VerdictKind::took_leased && verdict.drained;
            one.lease_end = count(verdict.until);
            one.first_mark = one.last_news = count(now);
            park_leased(local, verdict.until, /*quiet=*/true, /*again=*/false, now, rules);
        } else if (more || leased || verdict.kind == VerdictKind::requeue) {
            one.drained = false;
            one.first_mark = one.last_news = count(now);
            if (rules.only_window()) {
                park(local, now + rules.window, in_ms(rules.window));
            } else {
                make_ready(local, now, 0, order);
            }
        }
        break;
    case State::wheel:
        // Without a checkout, there is no epoch to show whether this claim is newer than the slot's
        // state. It may therefore cause another claim, but must never allow a clear.
        one.drained = one.drained && verdict.drained;
        if (more && !rules.deferred()) {
            make_ready(local, now, 0, order);
        }
        break;
    case State::ready:
        // A reseed ran concurrently with the scan. The partition was just served, so it moves
        // behind the others.
        if (local == first_ && verdict.kind == VerdictKind::took_leased) {
            unlink_head();
            make_ready(local, now, one.held_ms, order);
        }
        break;
    case State::in_flight:
        break; // another pop is claiming it
    }
    publish();
}

bool SubRing::released(Local local, bool covered, SteadyTime now, ReadyOrder& order) {
    const std::lock_guard lock(mutex_);
    Slot& one = slot(local);
    one.released = true;
    bool ready = false;
    switch (one.state) {
    case State::wheel:
        // A release after `lease_end` belongs to a later lease, which may not have drained the
        // partition.
        if (covered && one.batch == 0 && one.drained && count(now) <= one.lease_end) {
            clear(one);
        } else {
            make_ready(local, now, 0, order); // the store still enforces delay and window
            ready = true;
        }
        break;
    case State::in_flight:
        // A full ack adds no message, so a claim that drains the partition may still clear it.
        one.epoch += covered ? 0 : 1;
        break;
    case State::idle:
        // A release without a full ack leaves messages behind. The slot can be idle here if a late
        // release of the previous lease cleared it, or if the partition was never marked.
        if (!covered) {
            one.first_mark = one.last_news = count(now);
            one.batch = 1;
            make_ready(local, now, 0, order);
            ready = true;
        }
        break;
    case State::ready:
        break;
    }
    publish();
    return ready;
}

std::size_t SubRing::reseed(std::span<const Local> locals, SteadyTime now, const Rules& rules,
                            ReadyOrder& order) {
    const std::lock_guard lock(mutex_);
    std::size_t made_ready = 0;
    for (const Local local : locals) {
        Slot& one = slot(local);
        if (one.state == State::wheel && crowded() && (one.awaits_recheck || !rules.deferred())) {
            continue; // a scan reports every leased partition, and each is scheduled already
        }
        one.first_mark = one.last_news = count(now);
        switch (one.state) {
        case State::idle:
        case State::in_flight: // its pop may never report a verdict
            one.batch = std::max(one.batch, 1u);
            // This applies to delayed queues too, because the messages may already be due.
            one.walked = rules.delay.count() > 0;
            make_ready(local, now, 0, order);
            ++made_ready;
            break;
        case State::wheel:
            if (!rules.deferred()) { // its lease may have been released early
                make_ready(local, now, 0, order);
                ++made_ready;
            }
            break;
        case State::ready:
            break;
        }
    }
    publish();
    return made_ready;
}

void SubRing::hasten(SteadyTime now) {
    const std::lock_guard lock(mutex_);
    sweep_wheel();
    for (Cell& cell : deadlines_) {
        cell.due = std::min(cell.due, count(now));
        slots_[cell.local].at = cell.due;
        slots_[cell.local].held_ms = 0; // it has not waited for a whole window
    }
    std::make_heap(deadlines_.begin(), deadlines_.end(), later);
    publish();
}

std::size_t SubRing::bytes() const {
    const std::lock_guard lock(mutex_);
    return sizeof(*this) + slots_.bytes() +
           (deadlines_.capacity() + rechecks_.capacity()) * sizeof(Cell);
}

// ---- the functions below require mutex_ ---------------------------------------------------------

SubRing::Slot& SubRing::slot(Local local) {
    slots_.reach(local);
    return slots_[local];
}

void SubRing::enter(Slot& slot, State to) {
    const auto counter = [&](State state) -> std::uint32_t* {
        switch (state) {
        case State::idle:
            break;
        case State::ready:
            return &ready_count_;
        case State::wheel:
            return &wheel_count_;
        case State::in_flight:
            return &in_flight_count_;
        }
        return nullptr;
    };
    if (std::uint32_t* from = counter(slot.state)) {
        --*from;
    }
    if (std::uint32_t* into = counter(to)) {
        ++*into;
    }
    slot.state = to;
}

/// Whether windowBuffer allows delivery: the window has elapsed since the first mark, or the batch
/// is full. `held_ms` shows that a slot has already spent its window on the wheel.
bool SubRing::window_over(const Slot& one, SteadyTime now, const Rules& rules) const {
    return rules.window.count() > 0 &&
           (one.held_ms == in_ms(rules.window) || one.batch >= rules.window_batch ||
            SteadyTime(Nanoseconds(one.first_mark)) + rules.window <= now);
}

void SubRing::make_ready(Local local, SteadyTime now, std::uint32_t held_ms, ReadyOrder& order) {
    Slot& one = slots_[local];
    one.at = order.next(now);
    one.held_ms = held_ms;
    link_ready(local, last_ == kNoSlot ? first_ : slots_[last_].next);
}

/// Inserts a slot into the ready list. @param link `first_`, or the `next` of the slot before it
void SubRing::link_ready(Local local, Local& link) {
    Slot& one = slots_[local];
    enter(one, State::ready);
    one.next = std::exchange(link, local);
    last_ = one.next == kNoSlot ? local : last_;
    ready_messages_count_ += thought(one);
    ready_rechecks_ += one.rechecking ? 1 : 0;
}

void SubRing::unlink_head() {
    Slot& one = slots_[first_];
    ready_messages_count_ -= thought(one);
    ready_rechecks_ -= one.rechecking ? 1 : 0;
    first_ = one.next;
    if (first_ == kNoSlot) {
        last_ = kNoSlot;
    }
}

void SubRing::park(Local local, SteadyTime until, std::uint32_t held_ms) {
    slots_[local].held_ms = held_ms;
    push_cell(deadlines_, local, until);
}

/// Parks a partition whose lease ends at `until`.
/// @param quiet no mark or release arrived during the claim; otherwise the verdict may be stale
/// @param again the claim was itself a recheck
void SubRing::park_leased(Local local, SteadyTime until, bool quiet, bool again, SteadyTime now,
                          const Rules& rules) {
    Slot& one = slots_[local];
    Nanoseconds wait = rules.lease_recheck;
    if (quiet && again && crowded()) {
        const Nanoseconds age = now - SteadyTime(Nanoseconds(one.last_news));
        const Nanoseconds paced = std::chrono::seconds(wheel_count_ / kRechecksPerSecond);
        wait = std::clamp(std::min(kRecheckBackoff * age, paced), wait, kLongestRecheck);
    }
    const SteadyTime cap = now + wait;
    if (until < cap - rules.pad) {
        park(local, until + rules.pad);
    } else {
        one.held_ms = 0;
        push_cell(quiet ? rechecks_ : deadlines_, local, cap);
    }
}

void SubRing::push_cell(Heap& heap, Local local, SteadyTime until) {
    Slot& one = slots_[local];
    enter(one, State::wheel);
    one.at = count(until);
    one.awaits_recheck = &heap == &rechecks_;
    heap.push_back({one.at, local});
    std::push_heap(heap.begin(), heap.end(), later);
    const std::size_t cells = deadlines_.size() + rechecks_.size();
    if (cells > 64 && cells > 2 * static_cast<std::size_t>(wheel_count_)) {
        sweep_wheel();
    }
}

void SubRing::clear(Slot& one) {
    enter(one, State::idle);
    one.batch = 0;
    one.held_ms = 0;
    one.walked = false;
}

void SubRing::pop_cell(Heap& heap) {
    std::pop_heap(heap.begin(), heap.end(), later);
    heap.pop_back();
}

void SubRing::sweep_wheel() {
    for (Heap* heap : {&deadlines_, &rechecks_}) {
        std::erase_if(*heap, [&](const Cell& cell) { return !live(cell); });
        std::make_heap(heap->begin(), heap->end(), later);
    }
}

/// The heap whose first cell becomes ready next, or null. Drops stale cells from both fronts.
SubRing::Heap* SubRing::next_heap() {
    for (Heap* heap : {&deadlines_, &rechecks_}) {
        while (!heap->empty() && !live(heap->front())) {
            pop_cell(*heap);
        }
    }
    if (!rechecks_.empty() && admits_recheck() &&
        (deadlines_.empty() || later(deadlines_.front(), rechecks_.front()))) {
        return &rechecks_;
    }
    return deadlines_.empty() ? nullptr : &deadlines_;
}

void SubRing::publish() {
    const auto changed = [&](std::atomic<std::uint32_t>& figure, std::uint32_t now_is,
                             Totals::Sum sum) {
        const std::uint32_t was = figure.load(std::memory_order_relaxed);
        if (was != now_is) {
            figure.store(now_is, std::memory_order_relaxed);
            if (totals_ != nullptr) {
                totals_->add(sum, std::int64_t{now_is} - was, stripe_);
            }
        }
    };
    changed(ready_, ready_count_, Totals::ready);
    changed(wheel_, wheel_count_, Totals::wheel);
    changed(in_flight_, in_flight_count_, Totals::in_flight);
    ready_messages_.store(ready_messages_count_, std::memory_order_relaxed);
    head_.store(first_ == kNoSlot ? kNever : slots_[first_].at, std::memory_order_release);
    const Heap* const heap = next_heap();
    const std::int64_t first_due = heap == nullptr ? kNever : heap->front().due;
    if (due_.load(std::memory_order_relaxed) != first_due) {
        due_.store(first_due, std::memory_order_seq_cst);
    }
}

} // namespace queen::hotlist
