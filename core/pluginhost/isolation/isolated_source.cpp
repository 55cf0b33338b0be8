#include "pluginhost/isolation/isolated_source.hpp"

#include "model/scope_keys.hpp"
#include "pluginhost/isolation/replies.hpp"

namespace queen::pluginhost::isolation {
namespace {

using namespace std::chrono_literals;
using plugin::Readiness;
using plugin::ReadyState;
using plugin::Scope;

/// A stale "ready" costs only an empty take. A stale "nothing" would lose a wake-up.
constexpr Nanoseconds kReuseReady = 5ms;
/// When a waiting pop asks an unavailable source again: if that holds jobs back, and otherwise.
constexpr Nanoseconds kRetryWithheld = 20ms, kRetryScanned = 1s;
constexpr std::size_t kMaxReadyScopes = 10'000, kMaxWeightTables = 1'000;

/// The broker numbers each take, so it can settle one whose reply it has never seen.
struct NumberedCookie final : plugin::Cookie {
    explicit NumberedCookie(std::uint64_t take) : number(take) {}
    std::uint64_t number;
};

GuardCounters sum_of(GuardCounters earlier, const GuardCounters& latest) {
    for (std::size_t kind = 0; kind < kFaultKinds; ++kind) {
        earlier.faults.by_kind.at(kind) += latest.faults.by_kind.at(kind);
    }
    return {earlier.faults, latest.paused, earlier.busy + latest.busy,
            earlier.reseed_pages + latest.reseed_pages};
}

} // namespace

std::expected<std::shared_ptr<IsolatedSource>, std::string>
IsolatedSource::create(Instance::Parts parts, const Limits& limits) {
    auto source = std::make_shared<IsolatedSource>(std::move(parts), limits);
    if (const auto refusal = source->supervisor_.start()) {
        const Instance::Parts& own = source->parts_;
        return std::unexpected(
            refusal->is_its_own ? refusal->text : problem(own.place, own.name, "", refusal->text));
    }
    return source;
}

IsolatedSource::IsolatedSource(Instance::Parts parts, const Limits& limits)
    : parts_(std::move(parts)), supervisor_(setup(limits)) {}

Supervisor::Setup IsolatedSource::setup(const Limits& limits) {
    std::string greeting;
    Writer(greeting).message(Kind::create, parts_.library->path(), limits.memory_bytes, parts_.name,
                             parts_.place, parts_.options, parts_.limits);
    return {.name = parts_.name,
            .library = parts_.library->copy(),
            .greeting = std::move(greeting),
            .limits = limits,
            .log =
                [this](queen_log_level level, std::string_view text) {
                    if (parts_.services.log) {
                        parts_.services.log(parts_.name, level, text);
                    }
                },
            .on_start =
                [this](Reader& reply) {
                    std::tie(wants_backlog_, withholds_) = reply.all<bool, bool>();
                },
            .on_event = std::bind_front(&IsolatedSource::on_event, this),
            .on_death = [this] { on_death(); }};
}

bool IsolatedSource::holds_jobs_back() const {
    return withholds_ && !supervisor_.keeps_failing();
}

void IsolatedSource::remember(std::string scope_key, const Readiness& readiness) {
    const std::lock_guard lock(mutex_);
    if (readiness.state != ReadyState::ready) {
        ready_.erase(scope_key);
        return;
    }
    if (ready_.size() >= kMaxReadyScopes) {
        ready_.clear();
    }
    ready_.insert_or_assign(std::move(scope_key), Ready{readiness, now() + kReuseReady});
}

Readiness IsolatedSource::peek(const Scope& scope) {
    std::string key = key_of_scope(scope);
    {
        const std::lock_guard lock(mutex_);
        if (const auto known = ready_.find(key);
            known != ready_.end() && now() < known->second.until) {
            return known->second.readiness;
        }
    }
    Readiness readiness;
    if (channel().ask([&](Writer& writer) { writer.message(Kind::peek, scope); },
                      [&](Reader& reply) { readiness = read_readiness(reply); })) {
        remember(std::move(key), readiness);
        return readiness;
    }
    return holds_jobs_back()
               ? Readiness{.next_due = now() + kRetryWithheld}
               : Readiness{.state = ReadyState::cold, .next_due = now() + kRetryScanned};
}

/// A table crosses once, and not with each take.
void IsolatedSource::send_weights(Writer& writer, const plugin::Take& take) {
    const std::lock_guard lock(mutex_);
    if (take.keys == nullptr || sent_weights_.contains(take.weights_version)) {
        return;
    }
    const bool replaces_all = sent_weights_.size() >= kMaxWeightTables;
    if (replaces_all) {
        sent_weights_.clear();
    }
    sent_weights_.insert(take.weights_version);
    std::vector<WeightRule> rules;
    for (const queen_weight& rule : take.keys->weights()) {
        rules.push_back({plugin::from_c(rule.key), rule.is_prefix != 0, rule.weight});
    }
    writer.message(Kind::weights, replaces_all, take.weights_version, rules);
}

plugin::Selection IsolatedSource::take(const plugin::Take& take, plugin::Names& out) {
    std::uint64_t number = 0;
    Taken taken;
    const auto write = [&](Writer& writer) {
        number = ++last_number_;
        send_weights(writer, take);
        writer.message(Kind::take, number, take, take.keys != nullptr);
    };
    const auto read = [&](Reader& reply) { taken = read_taken(reply, take.limit); };
    if (!channel().ask(write, read)) {
        if (number != 0) {
            channel().tell(Kind::settle, number, std::span<const plugin::Verdict>());
        }
        remember(key_of_scope(take.scope), {});
        // The queue has a condition for the failure, and needs none for its weights.
        return {.pick = holds_jobs_back() ? plugin::Pick::none : plugin::Pick::scan,
                .cookie = nullptr,
                .uses_weights = true};
    }
    remember(key_of_scope(take.scope), taken.readiness);
    for (const auto& [partition, token, count] : taken.offers) {
        count ? out.add_counted(partition, token, *count) : out.add(partition, token);
    }
    for (const Uuid& id : take.keys != nullptr ? std::span(taken.recounts) : std::span<Uuid>()) {
        take.keys->recount(id);
    }
    if (taken.has_cookie) {
        taken.selection.cookie = std::make_unique<NumberedCookie>(number);
    }
    return std::move(taken.selection);
}

void IsolatedSource::settle(const Scope& /*scope*/, std::unique_ptr<plugin::Cookie> cookie,
                            std::span<const plugin::Verdict> verdicts) {
    if (const auto* take = dynamic_cast<const NumberedCookie*>(cookie.get())) {
        channel().tell(Kind::settle, take->number, verdicts);
    }
}

SteadyTime IsolatedSource::withheld_until(const Scope& scope, std::string_view partition) {
    SteadyTime until;
    if (channel().ask(
            [&](Writer& writer) { writer.message(Kind::withheld_until, scope, partition); },
            [&](Reader& reply) { until = reply.get<SteadyTime>(); })) {
        return until;
    }
    return holds_jobs_back() ? now() : SteadyTime::min();
}

void IsolatedSource::stats(plugin::Stats& out) {
    std::vector<std::pair<std::string, double>> all;
    channel().ask([](Writer& writer) { writer.message(Kind::stats); },
                  [&](Reader& reply) { all = reply.get<decltype(all)>(); });
    for (const auto& [name, value] : all) {
        out.add(name, value);
    }
}

GuardCounters IsolatedSource::counters() {
    channel().ask([](Writer& writer) { writer.message(Kind::counters); },
                  [this](Reader& reply) {
                      const std::lock_guard lock(mutex_);
                      latest_ = read_counters(reply);
                  });
    const std::lock_guard lock(mutex_);
    return sum_of(earlier_, latest_);
}

bool IsolatedSource::reseed_page(const Scope& scope, plugin::Ticket scan,
                                 std::span<const plugin::ReseedRow> rows) {
    {
        const std::lock_guard lock(mutex_);
        if (const auto found = scans_.find(scan); found == scans_.end() || !found->second) {
            return false;
        }
    }
    channel().tell(Kind::reseed_page, scope, scan, rows);
    return true;
}

void IsolatedSource::reseed_done(const Scope& scope, plugin::Ticket scan, bool complete) {
    {
        const std::lock_guard lock(mutex_);
        scans_.erase(scan);
    }
    channel().tell(Kind::reseed_done, scope, scan, complete);
    channel().flush(); // pops wait for a source that is loading
}

void IsolatedSource::on_reseed(Reader& event) {
    const auto [scope, ticket, window] = event.all<Scope, plugin::Ticket, Nanoseconds>();
    const std::uint64_t scan = ++last_number_;
    {
        const std::lock_guard lock(mutex_);
        scans_[scan] = true;
    }
    channel().tell(Kind::reseed_begun, scan, ticket);
    if (parts_.services.reseed) {
        parts_.services.reseed(parts_.name, scope, scan, window);
    }
}

void IsolatedSource::on_event(Kind kind, Reader& event) {
    const HostServices& host = parts_.services;
    const auto call = [](const auto& service, const auto& arguments) {
        if (service) {
            std::apply(service, arguments);
        }
    };
    if (kind == Kind::wake) {
        call(host.wake, event.all<plugin::Queue, std::string_view, std::uint64_t>());
    } else if (kind == Kind::wake_consumer) {
        call(host.wake_consumer, event.all<Scope, std::string_view>());
    } else if (kind == Kind::scope_error) {
        const auto [scope, text] = event.all<Scope, std::string_view>();
        call(host.scope_error, std::tie(parts_.name, scope, text));
    } else if (kind == Kind::reseed) {
        on_reseed(event);
    } else if (kind == Kind::reseed_enough) {
        const std::lock_guard lock(mutex_);
        if (const auto found = scans_.find(event.get<std::uint64_t>()); found != scans_.end()) {
            found->second = false;
        }
    } else if (kind == Kind::share_wanted) {
        const auto [scope, name, demand] = event.all<Scope, std::string_view, double>();
        channel().tell(Kind::share_granted, scope, name,
                       host.cluster_share ? host.cluster_share(scope, name, demand) : 1.0);
    } else {
        throw ProtocolError();
    }
}

void IsolatedSource::on_death() {
    {
        const std::lock_guard lock(mutex_);
        scans_.clear();
        ready_.clear();
        sent_weights_.clear();
        earlier_ = sum_of(earlier_, std::exchange(latest_, {}));
        ++earlier_.faults.by_kind.at(static_cast<std::size_t>(Fault::died));
    }
    if (parts_.services.wake_all) { // a parked pop may wait for a wake() that will never come
        parts_.services.wake_all();
    }
}

} // namespace queen::pluginhost::isolation
