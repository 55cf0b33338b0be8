#include "pluginhost/candidate_adapter.hpp"

#include "base/assert.hpp"

#include <queen/plugin/convert.hpp>

#include <array>
#include <functional>
#include <utility>

namespace queen::pluginhost {
namespace {

using plugin::Converted;
using plugin::from_c;
using plugin::Pick;
using plugin::ReadyState;
using plugin::to_c;

/// Validates each name that a plugin offers and forwards the valid ones.
class CheckedSink {
public:
    CheckedSink(Guard& guard, plugin::Names& out, const plugin::Take& take) noexcept
        : guard_(guard), out_(out), keys_(take.keys), limit_(std::min(take.limit, kMostNames)) {}

    queen_name_sink as_c() noexcept {
        queen_name_sink sink{.self = this};
        sink.add = [](void* self, queen_str partition, std::uint64_t token) noexcept {
            return static_cast<CheckedSink*>(self)->add(from_c(partition), token);
        };
        sink.add_counted = [](void* self, queen_str partition, std::uint64_t token,
                              std::uint32_t count) noexcept {
            return static_cast<CheckedSink*>(self)->add(from_c(partition), token, count);
        };
        if (keys_ != nullptr) {
            sink.recount = [](void* self, const queen_uuid* partition_id) noexcept {
                static_cast<CheckedSink*>(self)->keys_->recount(from_c(*partition_id));
            };
        }
        return sink;
    }
    std::uint64_t accepted() const noexcept { return accepted_; }

private:
    std::int32_t add(std::string_view partition, std::uint64_t token,
                     std::optional<std::uint32_t> count = {}) noexcept {
        if (accepted_ >= limit_) {
            guard_.count(Fault::too_many_names, "take");
            return 1;
        }
        if (!is_partition_name(partition)) {
            guard_.count(Fault::bad_name, "take");
            return 0;
        }
        if (!remember(std::hash<std::string_view>{}(partition))) {
            guard_.count(Fault::repeated_name, partition);
            return 0;
        }
        try {
            full_ = !(count ? out_.add_counted(partition, token, *count)
                            : out_.add(partition, token)) ||
                    full_;
        } catch (const std::exception& e) { // from the broker's sink; must not unwind through C
            guard_.count(Fault::exception, e.what());
            return 1;
        }
        ++accepted_;
        return full_ || accepted_ >= limit_ ? 1 : 0;
    }

    /// Adds a hash to an open-addressing table that is at most half full. Returns false if it was
    /// already there. A collision of two 64-bit hashes only drops one candidate from one take().
    bool remember(std::uint64_t hash) noexcept {
        hash += hash == 0; // zero marks an empty slot
        for (std::size_t at = hash % seen_.size();; at = (at + 1) % seen_.size()) {
            if (seen_[at] == hash) {
                return false;
            }
            if (seen_[at] == 0) {
                seen_[at] = hash;
                return true;
            }
        }
    }

    Guard& guard_;
    plugin::Names& out_;
    plugin::Keys* const keys_;
    const std::uint64_t limit_;
    std::uint64_t accepted_ = 0;
    bool full_ = false;
    std::array<std::uint64_t, 2 * kMostNames> seen_{};
};

queen_take to_c_take(const plugin::Take& take) {
    const auto weights =
        take.keys != nullptr ? take.keys->weights() : std::span<const queen_weight>();
    return {.scope = to_c(take.scope),
            .round = take.round,
            .partitions = take.partitions,
            .messages = take.messages,
            .limit = std::min(take.limit, kMostNames),
            .batch = take.batch,
            .consumer = to_c(take.consumer),
            .labels = to_c(take.labels.text),
            .queue_flags = (take.unordered ? QUEEN_QUEUE_UNORDERED : 0U) |
                           (take.keyed ? QUEEN_QUEUE_KEYED : 0U) |
                           (take.rated ? QUEEN_QUEUE_RATED : 0U),
            .slots = take.slots,
            .weights_version = take.weights_version,
            .weights = weights.data(),
            .weight_count = weights.size()};
}

/// Sorting was measured at up to 7 microseconds for each partition in a set of 300,000.
constexpr std::size_t kSortingCost = 30;

/// Scales the CPU budget of a call. A source that ranks has to sort its partitions.
std::size_t budgeted(const CandidateInstance& source, std::size_t partitions) {
    return source.wants_backlog() ? kSortingCost * partitions : partitions;
}

/// Holds a plugin's cookie during a pop and calls settle() exactly once. If the broker drops the
/// selection without settling it, the destructor settles it without verdicts.
class HeldCookie final : public plugin::Cookie {
public:
    HeldCookie(std::shared_ptr<CandidateInstance> instance, const plugin::Scope& scope)
        : instance_(std::move(instance)), key_(scope.queue.key), tenant_(scope.queue.tenant),
          name_(scope.queue.name), group_(scope.group) {}
    HeldCookie(const HeldCookie&) = delete;
    HeldCookie& operator=(const HeldCookie&) = delete;
    ~HeldCookie() override {
        if (owed_) {
            instance_->guard().count(Fault::unsettled, key_);
            settle({});
        }
    }

    void owe(void* cookie) noexcept {
        cookie_ = cookie;
        owed_ = true;
    }
    void settle(std::span<const plugin::Verdict> verdicts) noexcept {
        if (!std::exchange(owed_, false)) {
            return;
        }
        CandidateInstance& instance = *instance_;
        // The conversion runs inside the guard, because it allocates for many verdicts and can
        // throw.
        instance.guard().run(
            Call::settle,
            [&] {
                const queen_scope scope{{to_c(key_), to_c(tenant_), to_c(name_)}, to_c(group_)};
                const Converted<queen_verdict> converted(verdicts);
                return instance.table().settle(instance.self(), &scope, cookie_, converted.data(),
                                               converted.size());
            },
            0, budgeted(instance, verdicts.size()));
    }

private:
    const std::shared_ptr<CandidateInstance> instance_;
    const std::string key_, tenant_, name_, group_;
    void* cookie_ = nullptr;
    bool owed_ = false;
};

plugin::Selection scan() {
    plugin::Selection selection;
    selection.pick = Pick::scan;
    return selection;
}

} // namespace

CandidateAdapter::CandidateAdapter(std::shared_ptr<CandidateInstance> instance)
    : instance_(std::move(instance)) {}

/// Returns true while the plugin is paused. After a pause or a loss of marks, the first call for
/// each scope makes the source forget that scope, because it could wrongly report that nothing is
/// pending. The scope is then cold, which leads to a database scan and a reseed.
bool CandidateAdapter::left_alone(const plugin::Scope& scope) {
    Guard& guard = instance_->guard();
    if (guard.paused()) {
        return true;
    }
    if (guard.stale(scope.queue.key, scope.group)) {
        forget(scope.queue.tenant, scope.queue.name, scope.group);
    }
    return false;
}

plugin::Readiness CandidateAdapter::peek(const plugin::Scope& scope) {
    plugin::Readiness found;
    if (left_alone(scope)) {
        found.state = ReadyState::cold;
        found.next_due = instance_->guard().paused_until();
        return found;
    }
    found.state = ReadyState::ask_store; // the safe result if the source fails
    const queen_scope c_scope = to_c(scope);
    queen_readiness answer{};
    answer.next_due = INT64_MAX;
    if (instance_->guard().run(Call::peek, [&] {
            return instance_->table().peek(instance_->self(), &c_scope, &answer);
        }) != 0) {
        return found;
    }
    switch (answer.state) {
    case QUEEN_NOTHING:
        found.state = ReadyState::nothing;
        break;
    case QUEEN_READY:
        found.state = ReadyState::ready;
        break;
    case QUEEN_COLD:
        found.state = ReadyState::cold;
        break;
    case QUEEN_ASK_STORE:
        found.state = ReadyState::ask_store;
        break;
    default:
        instance_->guard().count(Fault::bad_answer, "peek");
        return found;
    }
    found.partitions = answer.partitions;
    found.messages = answer.messages;
    found.next_due = plugin::time_from_c(answer.next_due);
    return found;
}

plugin::Selection CandidateAdapter::take(const plugin::Take& take, plugin::Names& out) {
    if (left_alone(take.scope)) {
        plugin::Selection selection = scan();
        selection.paused = true;
        return selection;
    }
    Guard& guard = instance_->guard();
    // Allocated before the call, because nothing may fail once the plugin has returned a cookie.
    auto held = std::make_unique<HeldCookie>(instance_, take.scope);
    CheckedSink sink(guard, out, take);
    const queen_take c_take = to_c_take(take);
    const queen_name_sink c_sink = sink.as_c();
    queen_selection made{};
    const auto call = [&] {
        return instance_->table().take(instance_->self(), &c_take, &c_sink, &made);
    };
    if (guard.run(Call::take, call, 0, budgeted(*instance_, c_take.limit)) != 0) {
        return scan(); // a failed take() transfers no cookie, so there is nothing to settle
    }
    if (made.cookie != nullptr || sink.accepted() > 0) {
        held->owe(made.cookie);
    }
    plugin::Selection selection = scan();
    selection.uses_weights = (made.flags & QUEEN_USES_WEIGHTS) != 0;
    switch (made.pick) {
    case QUEEN_PICK_NONE:
        selection.pick = Pick::none;
        selection.loading = (made.flags & QUEEN_LOADING) != 0;
        break;
    case QUEEN_PICK_SCAN:
        break;
    case QUEEN_PICK_NAMES:
        if (sink.accepted() == 0) {
            guard.count(Fault::no_names, "take");
            held->settle({});
            return selection;
        }
        selection.pick = Pick::names;
        selection.max_messages = made.max_messages;
        selection.overrides_priorities = (made.flags & QUEEN_OVERRIDES_PRIORITIES) != 0;
        selection.keeps_counts = (made.flags & QUEEN_KEEPS_COUNTS) != 0;
        break;
    default:
        guard.count(Fault::bad_answer, "take");
        held->settle({});
        return selection;
    }
    if ((made.flags & QUEEN_HOLDS_WINDOW) != 0 && made.window >= 0) {
        selection.holds_window = true;
        selection.window = Nanoseconds(made.window);
    }
    if (made.cookie != nullptr || sink.accepted() > 0) {
        selection.cookie = std::move(held);
    }
    return selection;
}

void CandidateAdapter::settle(const plugin::Scope& /*scope*/,
                              std::unique_ptr<plugin::Cookie> cookie,
                              std::span<const plugin::Verdict> verdicts) {
    if (cookie == nullptr) {
        return;
    }
    auto* held = dynamic_cast<HeldCookie*>(cookie.get());
    QUEEN_ASSERT(held != nullptr, "a selection settles with a source that the host loaded");
    held->settle(verdicts);
}

SteadyTime CandidateAdapter::withheld_until(const plugin::Scope& scope,
                                            std::string_view partition) {
    if (instance_->table().withheld_until == nullptr || instance_->guard().paused()) {
        return SteadyTime::min();
    }
    const queen_scope c_scope = to_c(scope);
    std::int64_t until = INT64_MIN;
    const auto failed = instance_->guard().run(Call::withheld_until, [&] {
        return instance_->table().withheld_until(instance_->self(), &c_scope, to_c(partition),
                                                 &until);
    });
    return failed != 0 ? SteadyTime::min() : plugin::time_from_c(until);
}

/// The source may have lost a mark or a release, so it must forget the queue. Extra candidates are
/// harmless, but its state may now lack partitions that have messages.
void CandidateAdapter::broadcast_failed(const plugin::Queue& queue, std::string_view group) {
    forget(queue.tenant, queue.name, group);
}

void CandidateAdapter::mark(const plugin::Queue& queue, std::string_view group,
                            plugin::Origin origin, std::span<const plugin::Mark> marks) {
    if (instance_->table().mark == nullptr || marks.empty() || instance_->guard().paused()) {
        return;
    }
    const queen_queue c_queue = to_c(queue);
    const queen_str c_group = to_c(group);
    if (instance_->guard().run(
            Call::mark,
            [&] {
                const Converted<queen_mark> converted(marks);
                return instance_->table().mark(
                    instance_->self(), &c_queue, group.empty() ? nullptr : &c_group,
                    static_cast<std::int32_t>(origin), converted.data(), converted.size());
            },
            0, budgeted(*instance_, marks.size())) != 0) {
        broadcast_failed(queue, group);
    }
}

void CandidateAdapter::prioritized(const plugin::Queue& queue, std::string_view group,
                                   std::span<const plugin::WaitingPriority> partitions) {
    if (instance_->table().prioritized == nullptr) {
        CandidateSource::prioritized(queue, group, partitions);
        return;
    }
    if (instance_->guard().paused()) {
        return;
    }
    const queen_queue c_queue = to_c(queue);
    const queen_str c_group = to_c(group);
    const auto call = [&] {
        const Converted<queen_waiting_priority> converted(partitions);
        return instance_->table().prioritized(instance_->self(), &c_queue,
                                              group.empty() ? nullptr : &c_group, converted.data(),
                                              converted.size());
    };
    instance_->guard().run(Call::prioritized, call, 0, kSortingCost * partitions.size());
}

void CandidateAdapter::report_running(const plugin::Scope& scope,
                                      std::span<const plugin::Running> partitions) {
    const queen_candidates& table = instance_->table();
    if (table.running == nullptr || !wants_backlog() || instance_->guard().paused()) {
        return;
    }
    const queen_scope c_scope = to_c(scope);
    const auto call = [&] {
        const Converted<queen_running> converted(partitions);
        return table.running(instance_->self(), &c_scope, converted.data(), converted.size());
    };
    instance_->guard().run(Call::running, call, 0, kSortingCost * partitions.size());
}

void CandidateAdapter::consumer_stopped(const plugin::Queue& queue, std::string_view consumer) {
    if (instance_->table().consumer_stopped == nullptr || instance_->guard().paused()) {
        return;
    }
    const queen_queue c_queue = to_c(queue);
    const auto call = [&] {
        return instance_->table().consumer_stopped(instance_->self(), &c_queue, to_c(consumer));
    };
    // It may free any number of partitions, so it gets the budget of the largest take().
    instance_->guard().run(Call::consumer_stopped, call, 0, budgeted(*instance_, kMostNames));
}

void CandidateAdapter::released(const plugin::Queue& queue, std::string_view group,
                                const Uuid& partition_id, bool covered) {
    if (instance_->table().released == nullptr || instance_->guard().paused()) {
        return;
    }
    const queen_queue c_queue = to_c(queue);
    const queen_uuid c_id = to_c(partition_id);
    if (instance_->guard().run(Call::released, [&] {
            return instance_->table().released(instance_->self(), &c_queue, to_c(group), &c_id,
                                               covered ? 1 : 0);
        }) != 0) {
        broadcast_failed(queue, group);
    }
}

void CandidateAdapter::learn(const plugin::Queue& queue, std::string_view partition,
                             const Uuid& partition_id) {
    if (instance_->table().learn == nullptr || instance_->guard().paused()) {
        return;
    }
    const queen_queue c_queue = to_c(queue);
    const queen_uuid c_id = to_c(partition_id);
    instance_->guard().run(Call::learn, [&] {
        return instance_->table().learn(instance_->self(), &c_queue, to_c(partition), &c_id);
    });
}

void CandidateAdapter::forget(std::string_view tenant, std::string_view queue,
                              std::string_view group) {
    if (instance_->table().forget == nullptr || instance_->guard().paused()) {
        return; // every scope is forgotten after a pause anyway
    }
    const queen_str c_queue = to_c(queue);
    const queen_str c_group = to_c(group);
    instance_->guard().run(Call::forget, [&] {
        return instance_->table().forget(instance_->self(), to_c(tenant),
                                         queue.empty() ? nullptr : &c_queue,
                                         group.empty() ? nullptr : &c_group);
    });
}

void CandidateAdapter::configured(const plugin::Queue& queue, const plugin::QueueConfig& config) {
    if (instance_->table().configured == nullptr || instance_->guard().paused()) {
        return;
    }
    const queen_queue c_queue = to_c(queue);
    const queen_queue_config c_config = to_c(config);
    instance_->guard().run(Call::configured, [&] {
        return instance_->table().configured(instance_->self(), &c_queue, &c_config);
    });
}

bool CandidateAdapter::reseed_page(const plugin::Scope& scope, plugin::Ticket ticket,
                                   std::span<const plugin::ReseedRow> rows) {
    if (instance_->table().reseed_page == nullptr || instance_->guard().paused()) {
        return false;
    }
    const queen_scope c_scope = to_c(scope);
    return instance_->guard().run(
               Call::reseed_page,
               [&] {
                   const Converted<queen_reseed_row> converted(rows);
                   return instance_->table().reseed_page(instance_->self(), &c_scope, ticket,
                                                         converted.data(), converted.size());
               },
               QUEEN_RESEED_ENOUGH, budgeted(*instance_, rows.size())) == 0;
}

/// Delivered even during a pause, because the plugin expects exactly one call for each reseed().
void CandidateAdapter::reseed_done(const plugin::Scope& scope, plugin::Ticket ticket,
                                   bool complete) {
    if (instance_->table().reseed_done == nullptr) {
        return;
    }
    const queen_scope c_scope = to_c(scope);
    instance_->guard().run(Call::reseed_done, [&] {
        return instance_->table().reseed_done(instance_->self(), &c_scope, ticket,
                                              complete ? 1 : 0);
    });
}

SteadyTime CandidateAdapter::tick(SteadyTime now) {
    instance_->tick_if_due(now);
    return instance_->tick_due();
}

bool CandidateAdapter::missed() {
    Guard& guard = instance_->guard();
    // A paused source is skipped, because each of its scopes is forgotten after the pause anyway.
    if (!guard.paused() &&
        (instance_->table().missed == nullptr ||
         guard.run(
             Call::missed, [&] { return instance_->table().missed(instance_->self()); },
             QUEEN_MISSED_FORGET) != 0)) {
        guard.outdate();
    }
    return true;
}

void CandidateAdapter::stats(plugin::Stats& out) {
    instance_->stats(out);
    if (has_ignored_priorities()) {
        out.add(plugin::kIgnoresPriorities, 1);
    }
}

} // namespace queen::pluginhost
