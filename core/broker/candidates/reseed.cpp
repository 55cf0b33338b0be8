#include "broker/candidates/reseed.hpp"

#include "base/await.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace queen::broker {
namespace {

bool is_limited(const ReseedPage& page, std::size_t index) {
    return index < page.limited_ms.size() && page.limited_ms[index] > 0;
}

void report_running(plugin::CandidateSource& source, const plugin::Scope& scope,
                    const ReseedPage& page) {
    std::vector<plugin::Running> running;
    running.reserve(page.running.size());
    for (std::size_t i = 0; i < page.running.size(); ++i) {
        running.push_back({page.ids.at(i), page.running[i]});
    }
    if (!running.empty()) {
        source.report_running(scope, running);
    }
}

void report_priorities(plugin::CandidateSource& source, const plugin::Scope& scope,
                       const ReseedPage& page) {
    std::vector<plugin::WaitingPriority> waiting;
    for (std::size_t i = 0; i < page.priorities.size(); ++i) {
        if (page.priorities[i] > 0 && !is_limited(page, i)) {
            waiting.push_back({page.names.at(i), page.ids.at(i), page.priorities[i]});
        }
    }
    if (!waiting.empty()) {
        source.prioritized(scope.queue, scope.group, waiting);
    }
}

} // namespace

Reseeder::Reseeder(ReadReseedPage read, Workers& workers, const Clock& clock, Find find,
                   Options options)
    : read_(std::move(read)), workers_(workers), clock_(clock), find_(std::move(find)),
      options_(std::move(options)) {}

void Reseeder::open() {
    {
        const std::lock_guard lock(mutex_);
        state_ = state_ == State::fresh ? State::open : state_;
    }
    start_waiting();
}

void Reseeder::close() {
    std::deque<Scan> dropped;
    {
        const std::lock_guard lock(mutex_);
        state_ = State::closed;
        dropped.swap(waiting_);
    }
    for (Scan& scan : dropped) {
        reject(std::move(scan));
    }
}

bool Reseeder::closed() const {
    const std::lock_guard lock(mutex_);
    return state_ == State::closed;
}

void Reseeder::reseed(std::string_view source, const plugin::Scope& scope, plugin::Ticket ticket,
                      Nanoseconds window) {
    Scan scan{
        .source_name = std::string(source),
        .source = find_(source), // later, another instance may have that name
        .key = queue_key(scope.queue.tenant, scope.queue.name),
        .ticket = ticket,
        .query = {std::string(scope.queue.tenant), std::string(scope.queue.name),
                  std::string(scope.group),
                  std::chrono::ceil<std::chrono::milliseconds>(std::max(window, Nanoseconds{0})),
                  options_.partitions}};
    std::unique_lock lock(mutex_);
    if (state_ == State::closed || waiting_.size() >= options_.waiting) {
        lock.unlock();
        reject(std::move(scan));
        return;
    }
    waiting_.push_back(std::move(scan));
    lock.unlock();
    start_waiting();
}

void Reseeder::start_waiting() {
    std::vector<Scan> starting;
    {
        const std::lock_guard lock(mutex_);
        while (state_ == State::open && stats_.walking < options_.parallel && !waiting_.empty()) {
            starting.push_back(std::move(waiting_.front()));
            waiting_.pop_front();
            ++stats_.walking;
        }
    }
    for (Scan& scan : starting) {
        spawn(run(std::move(scan)));
    }
}

Task<> Reseeder::run(Scan scan) {
    co_await switch_to(workers_);
    bool complete = false;
    if (scan.source || (scan.source = find_(scan.source_name))) {
        complete = co_await read_pages(scan);
        scan.source->reseed_done(scan.scope(), scan.ticket, complete);
    }
    if (complete && should_forget(scan)) {
        scan.source->forget(scan.query.tenant, scan.query.queue, {});
        if (options_.forgot) {
            options_.forgot(scan.query.tenant, scan.query.queue);
        }
    }
    {
        const std::lock_guard lock(mutex_);
        ++(!complete ? stats_.failed : scan.query.window.count() > 0 ? stats_.window : stats_.full);
        --stats_.walking;
    }
    start_waiting();
}

Task<bool> Reseeder::read_pages(Scan& scan) {
    scan.query.backlog = scan.source->wants_backlog();
    for (bool wants_more = true; wants_more && scan.pages < options_.pages && !closed();) {
        // Before the statement, because settings that change while it runs are newer than it.
        const SteadyTime read_at = clock_.now();
        const auto page = co_await read_(scan.query);
        if (!page) {
            break;
        }
        ++scan.pages;
        {
            const std::lock_guard lock(mutex_);
            ++stats_.pages;
            stats_.rows += page->names.size();
        }
        if (page->queue_id.known()) {
            scan.last = {page->queue_id, page->deleted};
            scan.source->configured(
                scan.scope().queue,
                {page->delay, page->window, read_at,
                 scan.query.backlog ? std::optional(page->priority) : std::nullopt});
        }
        const ClockPair now;
        std::vector<plugin::ReseedRow> rows;
        rows.reserve(page->names.size());
        for (std::size_t i = 0; i < page->names.size(); ++i) {
            if (options_.limited && is_limited(*page, i)) {
                options_.limited(scan.scope(), page->ids.at(i), page->names[i],
                                 std::chrono::milliseconds(page->limited_ms[i]));
            } else {
                rows.push_back({page->names[i], page->ids.at(i), page->backlogs.at(i, now)});
            }
        }
        report_priorities(*scan.source, scan.scope(), *page);
        wants_more = scan.source->reseed_page(scan.scope(), scan.ticket, rows);
        report_running(*scan.source, scan.scope(), *page);
        if (!page->next.partition_id.known()) {
            co_return true;
        }
        scan.query.after = page->next;
    }
    co_return false;
}

bool Reseeder::should_forget(const Scan& scan) {
    if (!scan.last.queue_id.known() || scan.query.window.count() > 0) {
        return false;
    }
    const SteadyTime now = clock_.now();
    const std::lock_guard lock(mutex_);
    pruner_.prune(seen_, [now](const Seen& other) { return other.expires < now; });
    const auto [at, is_new] = seen_.emplace(scan.source_name + kKeySeparator + scan.key, scan.last);
    Seen& seen = at->second;
    // An expired entry hides the deletions before the next scan, so only a small queue that has
    // never lost a partition may expire. The time is four default reseed intervals.
    const bool may_expire = scan.pages == 1 && scan.last.deleted == 0;
    seen.expires = may_expire ? now + std::chrono::minutes(2) : SteadyTime::max();
    const bool recreated = seen.queue_id != scan.last.queue_id;
    if (is_new || (!recreated &&
                   scan.last.deleted - seen.deleted < options_.gone * std::int64_t{scan.pages})) {
        return false;
    }
    seen = scan.last;
    ++stats_.forgotten;
    return true;
}

void Reseeder::reject(Scan scan) {
    {
        const std::lock_guard lock(mutex_);
        ++stats_.failed;
    }
    workers_.post([this, scan = std::move(scan)] {
        if (const SourcePtr source = scan.source ? scan.source : find_(scan.source_name)) {
            source->reseed_done(scan.scope(), scan.ticket, false);
        }
    });
}

Reseeder::Stats Reseeder::stats() const {
    const std::lock_guard lock(mutex_);
    Stats now = stats_;
    now.waiting = waiting_.size();
    return now;
}

} // namespace queen::broker
