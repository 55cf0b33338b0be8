#include "broker/peers/peer_hints.hpp"

#include "base/await.hpp"
#include "base/text/text.hpp"
#include "model/job_fields.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <map>

namespace queen::broker {

using plugin::Hint;
using plugin::HintKind;

/// One or more hints of the same kind for one queue. The names refer to the batch.
struct PeerHints::Step {
    Hint hint;
    std::string tenant;
    const std::set<std::string>* holders = nullptr; ///< if set, these tenants replace `tenant`
    /// Of `stored`, each with its highest priority. Empty means all.
    std::map<std::string_view, std::int32_t> partitions{};
};

namespace {

/// The hints in a batch, and the hints applied before the task yields its worker (guess).
constexpr std::size_t kBatchSize = 4'096;

bool is_valid(const Hint& hint) {
    if (hint.kind == HintKind::switched) {
        return true; // all switches are reloaded, whichever it names
    }
    const auto optional_name = [](std::string_view name) {
        return name.empty() || check_name("", name);
    };
    const auto longest = hint.partition.size() < hint.group.size() ? hint.group : hint.partition;
    return hint.tenant.size() <= kMaxNameBytes && check_name("", hint.queue) &&
           optional_name(hint.partition) &&
           (hint.kind != HintKind::moved || optional_name(hint.group)) &&
           check_names_fit(hint.tenant, hint.queue, longest);
}

/// The tenant as it appears in keys. It is empty if the hint names none, or not a valid one.
std::string tenant_of(const Hint& hint) {
    const auto id = parse_uuid(hint.tenant);
    return id ? to_string(*id) : std::string();
}

bool any_of_kind(std::span<const Hint> hints, HintKind kind) {
    return std::ranges::any_of(hints, [kind](const Hint& hint) { return hint.kind == kind; });
}

Task<> call(std::function<void()> function) {
    function();
    co_return;
}

} // namespace

void PeerHints::heard(std::span<const Hint> hints) {
    bool queued = false;
    bool lost = false;
    {
        const std::lock_guard lock(mutex_);
        for (const Hint& hint : hints) {
            stats_.heard.add(hint.kind);
            if (!is_valid(hint)) {
                stats_.malformed.add();
            } else if (!enqueue(hint)) {
                stats_.overflowed.add();
                lost = !stopped_;
            }
        }
        queued = !waiting_.empty();
    }
    if (auto request = queued ? pending_apply_.request() : nullptr) {
        spawn(apply_next_batch(std::move(request)));
    }
    if (lost) {
        callbacks_.missed();
    }
}

/// Requires `mutex_`.
bool PeerHints::enqueue(const Hint& hint) {
    const std::size_t bytes = HintBatch::bytes_of(hint);
    if (stopped_ || waiting_hints_ >= options_.waiting ||
        waiting_bytes_ + bytes > options_.waiting_bytes) {
        return false;
    }
    if (waiting_.empty() || waiting_.back().size() >= kBatchSize) {
        waiting_.emplace_back();
    }
    waiting_.back().add(hint);
    ++waiting_hints_;
    waiting_bytes_ += bytes;
    return true;
}

void PeerHints::missed() {
    callbacks_.missed();
    stats_.missed.add(); // last, so that a counted loss already has its resync scheduled
}

void PeerHints::stop() {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    waiting_.clear();
    waiting_hints_ = waiting_bytes_ = 0;
    configs_.clear();
}

std::size_t PeerHints::waiting() const {
    const std::lock_guard lock(mutex_);
    return waiting_hints_;
}

std::optional<HintBatch> PeerHints::next_batch() {
    const std::lock_guard lock(mutex_);
    if (waiting_.empty()) {
        return std::nullopt;
    }
    HintBatch batch = std::move(waiting_.front());
    waiting_.pop_front();
    waiting_hints_ -= batch.size();
    waiting_bytes_ -= batch.bytes();
    return batch;
}

/// Applies one batch. The next batch gets a task of its own, behind the work that is queued.
Task<> PeerHints::apply_next_batch(PendingJob::Request request) {
    co_await switch_to(workers_);
    const auto turn = co_await applier_.lock();
    request.reset();
    const auto batch = next_batch();
    if (auto next = waiting() > 0 ? pending_apply_.request() : nullptr) {
        spawn(apply_next_batch(std::move(next)));
    }
    if (batch) {
        co_await apply(*batch);
    }
}

Task<> PeerHints::apply(const HintBatch& batch) {
    const std::vector<Hint> hints = batch.hints();
    const QueueHolders holders = holders_of(hints);
    const std::vector<Step> steps = plan(hints, holders);
    std::size_t applied = 0;
    for (const Step& step : steps) {
        const std::set<std::string> one{step.tenant};
        const auto& tenants = step.holders != nullptr ? *step.holders : one;
        for (const std::string& tenant : tenants) {
            if (applied >= kBatchSize) {
                applied = 0;
                co_await switch_to(workers_);
            }
            if (stopped_) {
                co_return;
            }
            applied += std::max<std::size_t>(1, step.partitions.size());
            spawn(call([&] { apply(step, tenant); })); // an exception is logged and ends only this
        }
    }
    if (any_of_kind(hints, HintKind::moved)) {
        callbacks_.moved();
    }
    if (any_of_kind(hints, HintKind::switched)) {
        callbacks_.switched();
    }
}

/// Finds the tenants that use the queues that were hinted without a tenant.
QueueHolders PeerHints::holders_of(std::span<const Hint> hints) const {
    QueueHolders holders;
    for (const Hint& hint : hints) {
        if (options_.tenants && !hint.queue.empty() && !parse_uuid(hint.tenant)) {
            holders.try_emplace(std::string(hint.queue));
        }
    }
    if (!holders.empty()) {
        parking_.add_holders(holders);
        pop_.configs().add_holders(holders);
    }
    return holders;
}

/// Resolves the tenants, and merges the `stored` hints of each queue.
std::vector<PeerHints::Step> PeerHints::plan(std::span<const Hint> hints,
                                             const QueueHolders& holders) {
    std::map<std::string_view, std::size_t> without_tenant; // by queue
    for (const Hint& hint : hints) {
        without_tenant[hint.queue] += parse_uuid(hint.tenant) ? 0 : 1;
    }
    std::vector<Step> steps;
    std::map<std::pair<std::string, std::string_view>, Step> stored;
    std::set<std::pair<HintKind, std::string_view>> widened; // to the whole queue
    for (const Hint& hint : hints) {
        if (hint.kind == HintKind::switched) {
            continue;
        }
        Step step{hint, tenant_of(hint)};
        if (!options_.tenants) {
            if (!step.tenant.empty() && step.tenant != kDefaultTenant) {
                stats_.foreign.add();
                continue;
            }
            step.tenant = kDefaultTenant;
        } else if (step.tenant.empty()) {
            step.holders = &holders.find(hint.queue)->second;
            if (step.holders->empty()) {
                stats_.nobody.add();
                continue;
            }
            stats_.fanned_out.add();
            if (without_tenant[hint.queue] * step.holders->size() > options_.fan_out) {
                step.hint.group = step.hint.partition = {};
                if (!widened.emplace(hint.kind, hint.queue).second) {
                    continue;
                }
            }
        }
        if (hint.kind == HintKind::stored) {
            Step& merged = stored.try_emplace({step.tenant, hint.queue}, step).first->second;
            std::int32_t& priority = merged.partitions[step.hint.partition];
            priority = std::max(priority, clamp_priority(parse_int(hint.subject)));
        } else {
            steps.push_back(std::move(step));
        }
    }
    // These come last, so that a `deleted` hint in the same batch cannot drop their marks.
    for (auto& [name, step] : stored) {
        if (step.partitions.contains("")) {
            step.partitions.clear();
        }
        steps.push_back(std::move(step));
    }
    return steps;
}

void PeerHints::apply(const Step& step, const std::string& tenant) {
    const std::string_view queue = step.hint.queue;
    switch (step.hint.kind) {
    case HintKind::stored: {
        if (step.partitions.empty()) {
            announcer_.forget(tenant, queue, {}); // the sources scan the whole queue again
            return;
        }
        std::vector<Arrival> arrivals;
        arrivals.reserve(step.partitions.size());
        for (const auto& [partition, priority] : step.partitions) {
            arrivals.push_back(
                {.partition = std::string(partition), .partition_id = {}, .priority = priority});
        }
        announcer_.arrived(tenant, queue, plugin::Origin::peer, arrivals);
        return;
    }
    case HintKind::moved:
        announcer_.wake(tenant, queue, step.hint.group, step.hint.partition);
        return;
    case HintKind::configured:
        pop_.configs().forget(queue_key(tenant, queue));
        encryption_.learn(tenant, queue, false);
        request_config({tenant, std::string(queue)});
        return;
    case HintKind::deleted:
        pop_.forget(tenant, queue);
        encryption_.learn(tenant, queue, false);
        announcer_.forget(tenant, queue, {});
        return;
    case HintKind::switched:
        return;
    }
}

void PeerHints::request_config(QueueName name) {
    {
        const std::lock_guard lock(mutex_);
        if (stopped_ || (configs_.size() >= options_.config_reads && !configs_.contains(name))) {
            stats_.overflowed.add();
            return;
        }
        configs_.insert(std::move(name));
    }
    schedule_config_read();
}

void PeerHints::schedule_config_read() {
    if (auto request = pending_read_.request()) {
        spawn(read_next_config(std::move(request)));
    }
}

std::optional<PeerHints::QueueName> PeerHints::next_config() {
    const std::lock_guard lock(mutex_);
    if (configs_.empty()) {
        return std::nullopt;
    }
    return std::move(configs_.extract(configs_.begin()).value());
}

/// Reads one at a time, so that a peer that reconfigures every queue cannot take all connections.
Task<> PeerHints::read_next_config(PendingJob::Request request) {
    const auto turn = co_await reader_.lock();
    request.reset();
    if (const auto name = next_config()) {
        schedule_config_read(); // before the read, so that an exception cannot strand the rest
        co_await read_config(name->first, name->second);
    }
}

Task<> PeerHints::read_config(const std::string& tenant, const std::string& queue) {
    const SteadyTime asked = clock_.now();
    ReseedQuery query;
    query.tenant = tenant;
    query.queue = queue;
    query.group = kQueueModeGroup;
    query.partitions = 1; // only the configuration is needed
    const auto page = co_await read_page_(std::move(query));
    (page ? stats_.config_reads_done : stats_.config_reads_failed).add();
    if (page && page->queue_id.known()) {
        announcer_.configured(tenant, queue, {page->delay, page->window, asked});
    } else {
        announcer_.wake(tenant, queue, {}, {}); // the next claim returns the configuration
    }
}

} // namespace queen::broker
