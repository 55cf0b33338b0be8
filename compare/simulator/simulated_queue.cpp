#include "simulated_queue.hpp"

#include "base/splitmix.hpp"

#include <algorithm>
#include <cmath>
#include <cstring>

namespace queen::conformance {
namespace {

using plugin::Verdict;
using plugin::VerdictKind;

constexpr auto kDeliveredLater = [](const SimulatedQueue::Job& a, const SimulatedQueue::Job& b) {
    return a.priority != b.priority ? a.priority < b.priority : a.id > b.id;
};
constexpr auto kVisibleLater = [](const SimulatedQueue::Job& a, const SimulatedQueue::Job& b) {
    return a.visible > b.visible;
};

} // namespace

bool Offers::add(std::string_view partition, std::uint64_t token) {
    list.push_back({std::string(partition), token});
    return true;
}

bool Offers::add_counted(std::string_view partition, std::uint64_t token, std::uint32_t count) {
    counted = true;
    list.push_back({std::string(partition), token, count});
    return true;
}

void SimulatedQueue::Claim::reduce_to_scan() {
    std::erase_if(verdicts, [](const Verdict& verdict) { return verdict.frames == 0; });
    for (Verdict& verdict : verdicts) {
        verdict.backlog.reset();
    }
    running.clear();
}

std::uint32_t SimulatedQueue::key_of(std::string_view partition) {
    if (const auto found = by_name_.find(partition); found != by_name_.end()) {
        return found->second->number;
    }
    const auto number = static_cast<std::uint32_t>(keys_.size());
    Uuid id;
    const std::uint64_t bits = splitmix(number + 1);
    std::memcpy(id.bytes.data(), &bits, sizeof bits);
    keys_.push_back({std::string(partition), id, number,
                     static_cast<std::uint32_t>(rules_.weight_of(partition)),
                     Limiter(rules_.limit_of(partition))});
    by_name_.emplace(keys_.back().name, &keys_.back());
    return number;
}

void SimulatedQueue::push(std::uint32_t key, std::uint8_t priority) {
    const SteadyTime now = keys_[key].written_at = clock_.now();
    add(keys_[key],
        {pushed_++, key, unordered_ ? priority : std::uint8_t{0}, now, now + rules_.delay});
}

void SimulatedQueue::rewind() {
    for (Key& key : keys_) {
        add(key, {pushed_++, key.number, 0, key.written_at, key.written_at});
    }
}

void SimulatedQueue::add(Key& key, const Job& job) {
    if (key.waiting() == 0) {
        key.served_at = clock_.now();
        if (!rules_.keyed) {
            draw_turn(key);
        }
    }
    ++waiting_;
    key.hidden.push_back(job);
    std::ranges::push_heap(key.hidden, kVisibleLater);
    reveal(key);
    update_place(key);
}

void SimulatedQueue::reveal(Key& key) {
    while (!key.hidden.empty() && key.hidden.front().visible <= clock_.now()) {
        std::ranges::pop_heap(key.hidden, kVisibleLater);
        ++key.by_priority.at(key.ready.emplace_back(key.hidden.back()).priority);
        std::ranges::push_heap(key.ready, kDeliveredLater);
        key.hidden.pop_back();
    }
}

std::int64_t SimulatedQueue::available(Key& key, bool window_held) {
    const SteadyTime now = clock_.now();
    reveal(key);
    if ((!window_held && key.written_at + rules_.window > now) ||
        (!unordered_ && (key.limiter.running() > 0 || key.blocked_until > now))) {
        return 0;
    }
    const bool singly =
        !unordered_ && (rules_.limit.running > 0 || (rules_.keyed && rules_.limited()));
    return std::min<std::int64_t>(
        {std::ssize(key.ready), key.limiter.room(now), singly ? 1 : INT32_MAX});
}

SimulatedQueue::Claim SimulatedQueue::claim(const Offers& offers, std::int64_t messages,
                                            std::int64_t partitions, bool window_held) {
    const bool counted = offers.counted && unordered_;
    const bool spreads = rules_.keyed || counted;
    const std::int64_t wanted = std::min(messages, limiter_.room(clock_.now()));
    std::vector<Reached> reached;
    for (std::int64_t missing = wanted;
         missing > 0 && partitions > 0 && reached.size() < offers.list.size();) {
        const Offers::Offer& offer = offers.list[reached.size()];
        Reached& at = reached.emplace_back();
        const auto found = by_name_.find(offer.partition);
        if (found == by_name_.end()) {
            continue;
        }
        at.key = found->second;
        at.available = available(*at.key, window_held);
        at.count = counted ? offer.count : 0;
        at.priority = offers.by_priority ? at.key->priority() : 0;
        at.urgent =
            at.priority > 0
                ? std::min<std::int64_t>(
                      at.available, at.key->by_priority.at(static_cast<std::size_t>(at.priority)))
                : at.available;
        at.quota = spreads ? 0 : std::min(at.available, missing);
        missing -= spreads ? std::min(at.urgent, std::max<std::int64_t>(at.count, 1)) : at.quota;
        partitions -= at.available > 0 ? 1 : 0;
    }
    if (spreads) {
        deal(reached, wanted);
    }

    Claim claim;
    claim.verdicts.reserve(offers.list.size());
    const bool keeps_turn = (spreads && unordered_) || wanted == limiter_.room(clock_.now());
    const SteadyTime until = keeps_turn ? clock_.now() : SteadyTime{};
    for (const Offers::Offer& offer : offers.list) {
        claim.verdicts.push_back(
            {.token = offer.token, .partition = offer.partition, .until = until});
    }
    for (std::size_t i = 0; i < reached.size(); ++i) {
        const Reached& at = reached[i];
        if (at.key == nullptr) {
            claim.verdicts[i].kind = VerdictKind::empty;
        } else if (at.quota > 0 || at.available == 0) {
            grant(*at.key, at.quota, claim.jobs);
            claim.verdicts[i].frames = static_cast<std::uint64_t>(at.quota);
            report(*at.key, claim.verdicts[i], claim);
        }
    }
    return claim;
}

/// A priority at a time, each key first gets its count, and the rest is dealt equally.
void SimulatedQueue::deal(std::vector<Reached>& keys, std::int64_t wanted) {
    int level = keys.empty() ? 0 : std::ranges::max(keys, {}, &Reached::priority).priority;
    const auto give = [&](Reached& at, std::int64_t count) {
        const std::int64_t most = level == 0 ? at.available : level == at.priority ? at.urgent : 0;
        const std::int64_t given =
            std::max<std::int64_t>(std::min({count, most - at.quota, wanted}), 0);
        at.quota += given;
        wanted -= given;
    };
    for (; level >= 0; --level) {
        for (Reached& at : keys) {
            give(at, at.quota == 0 ? at.count : 0);
        }
        for (std::int64_t before = 0; wanted > 0 && std::exchange(before, wanted) != wanted;) {
            for (Reached& at : keys) {
                give(at, 1);
            }
        }
    }
}

void SimulatedQueue::grant(Key& key, std::int64_t count, std::vector<Job>& jobs) {
    if (count == 0) {
        return;
    }
    key.served_at = clock_.now();
    waiting_ -= count;
    for (; count > 0; --count) {
        std::ranges::pop_heap(key.ready, kDeliveredLater);
        --key.by_priority.at(jobs.emplace_back(key.ready.back()).priority);
        jobs.back().claimed = key.served_at;
        key.ready.pop_back();
        key.limiter.start(key.served_at);
        limiter_.start(key.served_at);
    }
    turn_ = std::max(turn_, key.turn);
    draw_turn(key);
    update_place(key);
}

void SimulatedQueue::report(Key& key, Verdict& verdict, Claim& claim) {
    const SteadyTime now = clock_.now();
    const bool took = verdict.frames > 0;
    verdict.partition_id = key.id;
    verdict.backlog = backlog_of(key);
    if (!unordered_) {
        verdict.until = key.limiter.running() > 0
                            ? now + kLease
                            : std::max({now, key.blocked_until, key.limiter.next_start()});
        verdict.kind = took                  ? VerdictKind::took_leased
                       : verdict.until > now ? VerdictKind::leased
                                             : VerdictKind::empty;
        verdict.drained = took && key.waiting() == 0;
        return;
    }
    verdict.kind = took ? VerdictKind::took_acked : VerdictKind::empty;
    verdict.until = now;
    claim.running.push_back({.partition_id = key.id,
                             .jobs = static_cast<std::uint64_t>(key.limiter.running()),
                             .weight = key.weight,
                             .limit = static_cast<std::uint32_t>(key.limiter.limit().running)});
    if (available(key, took) > 0) {
        if (key.priority() > 0) {
            claim.priorities.push_back({key.name, key.id, key.priority()});
        }
        return;
    }
    verdict.drained = took;
    verdict.backlog->messages = 0;
    if (key.waiting() > 0) {
        const SteadyTime due = std::max({key.ready.empty() ? key.hidden.front().visible : now,
                                         key.limiter.next_start(), key.written_at + rules_.window});
        if (due > now) { // otherwise it waits for finish()
            claim.hidden.emplace_back(due, key.number);
        }
    }
}

bool SimulatedQueue::finish(Job job, std::optional<SteadyTime> retry_at) {
    Key& key = keys_[job.key];
    const bool was_full = key.limiter.running() == key.limiter.limit().running;
    key.limiter.finish();
    limiter_.finish();
    if (retry_at) {
        job.visible = *retry_at;
        key.blocked_until = std::max(key.blocked_until, *retry_at);
        add(key, job);
    }
    return unordered_ ? retry_at || (was_full && key.waiting() > 0) : key.limiter.running() == 0;
}

/// A scan serves keys in turn, and other partitions at random. An exponential step gives every
/// partition the same chance in each scan, however long it has waited.
void SimulatedQueue::draw_turn(Key& key) {
    ++draws_;
    key.turn = rules_.keyed
                   ? static_cast<double>(draws_)
                   : turn_ - std::log(std::ldexp(static_cast<double>(splitmix(draws_)), -64));
}

void SimulatedQueue::update_place(Key& key) {
    const auto place = scanned_ && key.waiting() > 0
                           ? std::optional(Place(-key.priority(), key.turn, key.number))
                           : std::nullopt;
    if (const auto old = std::exchange(key.place, place); old != place) {
        if (old) {
            places_.erase(*old);
        }
        if (place) {
            places_.insert(*place);
        }
    }
}

Offers SimulatedQueue::scan(std::size_t limit) {
    if (!std::exchange(scanned_, true)) {
        for (Key& key : keys_) {
            update_place(key);
        }
    }
    Offers offers;
    for (auto place = places_.begin(); place != places_.end() && offers.list.size() < limit;
         ++place) {
        if (Key& key = keys_[std::get<2>(*place)]; available(key) > 0) {
            offers.add(key.name, 0);
        }
    }
    return offers;
}

std::vector<plugin::ReseedRow> SimulatedQueue::pending(Nanoseconds window) {
    std::vector<plugin::ReseedRow> rows;
    for (const Key& key : keys_) {
        plugin::Backlog backlog = backlog_of(key);
        backlog.messages += static_cast<std::uint64_t>(key.limiter.running());
        if (backlog.messages > 0 &&
            (window.count() <= 0 || key.written_at >= clock_.now() - window)) {
            rows.push_back({key.name, key.id, backlog});
        }
    }
    return rows;
}

std::vector<std::uint32_t> SimulatedQueue::unserved(SteadyTime since) {
    std::vector<std::uint32_t> found;
    for (Key& key : keys_) {
        if (key.waiting() > 0 && key.served_at <= since && available(key) > 0) {
            found.push_back(key.number);
        }
    }
    std::ranges::stable_sort(found, std::greater{},
                             [this](std::uint32_t key) { return served_at(key); });
    return found;
}

plugin::Backlog SimulatedQueue::backlog_of(const Key& key) const {
    const auto& jobs = key.ready.empty() ? key.hidden : key.ready;
    return {key.waiting(), jobs.empty() ? clock_.now() : jobs.front().stored};
}

} // namespace queen::conformance
