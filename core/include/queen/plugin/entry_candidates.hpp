// queen/plugin/entry_candidates.hpp - exports a CandidateSource as the C table in abi.h.
#pragma once
#include <queen/plugin/candidates.hpp>
#include <queen/plugin/entry_common.hpp>

#include <vector>

namespace queen::plugin {

/// Broker services for one candidate source.
class Host final : public HostView, public CandidateHost {
public:
    /// @errors throws if the broker does not support candidate sources
    explicit Host(const queen_host* host)
        : HostView(host),
          candidates_(offered<queen_host_candidates>(
              QUEEN_HOST_CANDIDATES, offsetof(queen_host_candidates, wake_consumer))) {}

    void wake(const Queue& queue, std::string_view group, std::uint64_t ready) override {
        const queen_queue c_queue = to_c(queue);
        const queen_str c_group = to_c(group);
        candidates_.wake(raw(), &c_queue, group.empty() ? nullptr : &c_group, ready);
    }
    void reseed(const Scope& scope, Ticket ticket, Nanoseconds window) override {
        const queen_scope c_scope = to_c(scope);
        candidates_.reseed(raw(), &c_scope, ticket, window.count());
    }
    void tick_at(SteadyTime when) override { candidates_.tick_at(raw(), to_c(when)); }
    void wake_consumer(const Scope& scope, std::string_view consumer) override {
        if (candidates_.size <= offsetof(queen_host_candidates, wake_consumer)) {
            CandidateHost::wake_consumer(scope, consumer);
            return;
        }
        const queen_scope c_scope = to_c(scope);
        candidates_.wake_consumer(raw(), &c_scope, to_c(consumer));
    }
    double cluster_share(const Scope& scope, std::string_view name, double demand) override {
        if (candidates_.size <= offsetof(queen_host_candidates, cluster_share)) {
            return 1;
        }
        const queen_scope c_scope = to_c(scope);
        return candidates_.cluster_share(raw(), &c_scope, to_c(name), demand);
    }
    void report_error(std::string_view text) override {
        if (log_failure(text)) {
            failed_ = true;
        }
    }
    void report_scope_error(const Scope& scope, std::string_view text) override {
        report_error(text);
        if (candidates_.size > offsetof(queen_host_candidates, scope_error) &&
            candidates_.scope_error != nullptr) {
            const queen_scope c_scope = to_c(scope);
            candidates_.scope_error(raw(), &c_scope, to_c(text));
        }
    }
    /// Whether an error was logged since the last call. The next settle() then counts as a fault.
    bool take_failure() noexcept { return failed_ && failed_.exchange(false); }

private:
    const queen_host_candidates& candidates_;
    std::atomic<bool> failed_{false};
};

namespace detail {
using SourceInstance = Instance<Host, CandidateSource>;

namespace source {

class SinkNames final : public Names {
public:
    SinkNames(const queen_name_sink* sink, const queen_counts* counts) noexcept
        : sink_(sink), counts_(counts) {}
    bool add(std::string_view partition, std::uint64_t token) override {
        return sink_->add(sink_->self, to_c(partition), token) == 0;
    }
    bool add_counted(std::string_view partition, std::uint64_t token,
                     std::uint32_t count) override {
        return counts_->add == nullptr
                   ? add(partition, token)
                   : counts_->add(sink_->self, to_c(partition), token, count) == 0;
    }

private:
    const queen_name_sink* sink_;
    const queen_counts* counts_;
};

class PopKeys final : public Keys {
public:
    explicit PopKeys(const queen_pop* pop) noexcept : pop_(pop) {}
    std::uint32_t weight_of(std::string_view key) const override {
        return pop_->weight_of(pop_->keys, to_c(key));
    }
    void recount(const Uuid& partition_id) override {
        const queen_uuid id = to_c(partition_id);
        pop_->recount(pop_->keys, &id);
    }

private:
    const queen_pop* pop_;
};

inline void stats(void* self, void* sink, queen_stat_fn add) noexcept {
    SourceInstance::stats(self, sink, add);
    if (SourceInstance::of(self).has_ignored_priorities()) {
        add(sink, to_c(kIgnoresPriorities), 1);
    }
}

inline std::int32_t peek(void* self, const queen_scope* scope, queen_readiness* out) noexcept {
    return SourceInstance::guarded(self, [&] {
        const Readiness found = SourceInstance::of(self).peek(from_c(*scope));
        *out = {static_cast<std::int32_t>(found.state), 0, found.partitions, found.messages,
                to_c(found.next_due)};
    });
}

inline std::int32_t take_v4(void* self, const queen_take* take, const queen_pop* pop,
                            const queen_name_sink* sink, queen_selection* out,
                            std::uint64_t* max_messages) noexcept {
    return SourceInstance::guarded(self, [&] {
        const queen_counts* counts = &pop->counts;
        SinkNames names(sink, counts);
        PopKeys keys(pop);
        const auto is = [counts](std::uint32_t flag) { return (counts->queue_flags & flag) != 0; };
        Selection made = SourceInstance::of(self).take(
            {from_c(take->scope), take->round, take->partitions, take->messages, take->limit,
             from_c(pop->consumer), counts->batch, is(QUEEN_QUEUE_UNORDERED), is(QUEEN_QUEUE_KEYED),
             is(QUEEN_QUEUE_RATED), Labels{from_c(pop->labels)},
             pop->keys != nullptr ? &keys : nullptr, pop->slots, pop->weights_version},
            names);
        // Nothing may throw after this point, so that the cookie always has exactly one owner.
        *out = {static_cast<std::int32_t>(made.pick),
                (made.holds_window ? QUEEN_HOLDS_WINDOW : 0u) |
                    (made.loading ? QUEEN_LOADING : 0u) |
                    (made.overrides_priorities ? QUEEN_OVERRIDES_PRIORITIES : 0u) |
                    (made.uses_weights ? QUEEN_USES_WEIGHTS : 0u) |
                    (made.keeps_counts ? QUEEN_KEEPS_COUNTS : 0u),
                made.window.count(), made.cookie.release()};
        *max_messages = made.max_messages;
    });
}

inline std::int32_t take_v3(void* self, const queen_take* take, queen_str consumer,
                            const queen_name_sink* sink, const queen_counts* counts,
                            queen_selection* out, std::uint64_t* max_messages) noexcept {
    queen_pop pop{};
    pop.consumer = consumer;
    pop.counts = *counts;
    return take_v4(self, take, &pop, sink, out, max_messages);
}

inline std::int32_t take_v2(void* self, const queen_take* take, queen_str consumer,
                            const queen_name_sink* sink, queen_selection* out,
                            std::uint64_t* max_messages) noexcept {
    const queen_counts none{};
    return take_v3(self, take, consumer, sink, &none, out, max_messages);
}

inline std::int32_t take(void* self, const queen_take* take, const queen_name_sink* sink,
                         queen_selection* out) noexcept {
    std::uint64_t ignored = 0;
    return take_v2(self, take, {}, sink, out, &ignored);
}

inline std::int32_t settle_v2(void* self, const queen_scope* scope, void* cookie,
                              const queen_verdict* verdicts, const queen_backlog* backlogs,
                              std::size_t count) noexcept {
    std::unique_ptr<Cookie> owned(static_cast<Cookie*>(cookie)); // freed even on failure
    const std::int32_t result = SourceInstance::guarded(self, [&] {
        const Converted<Verdict> converted(std::span<const queen_verdict>(verdicts, count),
                                           backlogs);
        SourceInstance::of(self).settle(from_c(*scope), std::move(owned), converted.view());
    });
    return static_cast<SourceInstance*>(self)->host.take_failure() ? 1 : result;
}

inline std::int32_t settle(void* self, const queen_scope* scope, void* cookie,
                           const queen_verdict* verdicts, std::size_t count) noexcept {
    return settle_v2(self, scope, cookie, verdicts, nullptr, count);
}

inline std::int32_t mark(void* self, const queen_queue* queue, const queen_str* group,
                         std::int32_t origin, const queen_mark* marks, std::size_t count) noexcept {
    return SourceInstance::guarded(self, [&] {
        const Converted<Mark> converted(std::span<const queen_mark>(marks, count));
        SourceInstance::of(self).mark(from_c(*queue),
                                      group == nullptr ? std::string_view{} : from_c(*group),
                                      static_cast<Origin>(origin), converted.view());
    });
}

inline std::int32_t released(void* self, const queen_queue* queue, queen_str group,
                             const queen_uuid* partition_id, std::int32_t covered) noexcept {
    return SourceInstance::guarded(self, [&] {
        SourceInstance::of(self).released(from_c(*queue), from_c(group), from_c(*partition_id),
                                          covered != 0);
    });
}

inline std::int32_t learn(void* self, const queen_queue* queue, queen_str partition,
                          const queen_uuid* partition_id) noexcept {
    return SourceInstance::guarded(self, [&] {
        SourceInstance::of(self).learn(from_c(*queue), from_c(partition), from_c(*partition_id));
    });
}

inline std::int32_t forget(void* self, queen_str tenant, const queen_str* queue,
                           const queen_str* group) noexcept {
    return SourceInstance::guarded(self, [&] {
        SourceInstance::of(self).forget(from_c(tenant),
                                        queue == nullptr ? std::string_view{} : from_c(*queue),
                                        group == nullptr ? std::string_view{} : from_c(*group));
    });
}

inline std::int32_t configured_v2(void* self, const queen_queue* queue,
                                  const queen_queue_config* config,
                                  const std::int32_t* priority) noexcept {
    return SourceInstance::guarded(self, [&] {
        SourceInstance::of(self).configured(
            from_c(*queue),
            {Nanoseconds(config->delay), Nanoseconds(config->window), time_from_c(config->read_at),
             priority == nullptr ? std::nullopt : std::optional(*priority)});
    });
}

inline std::int32_t configured(void* self, const queen_queue* queue,
                               const queen_queue_config* config) noexcept {
    return configured_v2(self, queue, config, nullptr);
}

inline std::int32_t reseed_page_v2(void* self, const queen_scope* scope, std::uint64_t ticket,
                                   const queen_reseed_row* rows, const queen_backlog* backlogs,
                                   std::size_t count) noexcept {
    bool more = false;
    const std::int32_t fault = SourceInstance::guarded(self, [&] {
        const Converted<ReseedRow> converted(std::span<const queen_reseed_row>(rows, count),
                                             backlogs);
        more = SourceInstance::of(self).reseed_page(from_c(*scope), ticket, converted.view());
    });
    return fault != 0 || more ? fault : QUEEN_RESEED_ENOUGH;
}

inline std::int32_t reseed_page(void* self, const queen_scope* scope, std::uint64_t ticket,
                                const queen_reseed_row* rows, std::size_t count) noexcept {
    return reseed_page_v2(self, scope, ticket, rows, nullptr, count);
}

inline std::int32_t reseed_done(void* self, const queen_scope* scope, std::uint64_t ticket,
                                std::int32_t complete) noexcept {
    return SourceInstance::guarded(
        self, [&] { SourceInstance::of(self).reseed_done(from_c(*scope), ticket, complete != 0); });
}

inline std::int32_t missed(void* self) noexcept {
    bool looks = false;
    const std::int32_t fault =
        SourceInstance::guarded(self, [&] { looks = SourceInstance::of(self).missed(); });
    return fault != 0 || looks ? fault : QUEEN_MISSED_FORGET;
}

inline std::int32_t wants_backlog(void* self) noexcept {
    bool wanted = false;
    SourceInstance::guarded(self, [&] { wanted = SourceInstance::of(self).wants_backlog(); });
    return wanted ? 1 : 0;
}

inline std::int32_t withholds(void* self) noexcept {
    bool declared = false;
    SourceInstance::guarded(self,
                            [&] { declared = SourceInstance::of(self).withholds_partitions(); });
    return declared ? 1 : 0;
}

inline std::int32_t withheld_until(void* self, const queen_scope* scope, queen_str partition,
                                   std::int64_t* until) noexcept {
    return SourceInstance::guarded(self, [&] {
        *until = to_c(SourceInstance::of(self).withheld_until(from_c(*scope), from_c(partition)));
    });
}

inline std::int32_t prioritized(void* self, const queen_queue* queue, const queen_str* group,
                                const queen_waiting_priority* partitions,
                                std::size_t count) noexcept {
    return SourceInstance::guarded(self, [&] {
        std::vector<WaitingPriority> converted;
        converted.reserve(count);
        for (const queen_waiting_priority& one : std::span(partitions, count)) {
            converted.push_back({from_c(one.partition), from_c(one.partition_id), one.priority});
        }
        SourceInstance::of(self).prioritized(
            from_c(*queue), group == nullptr ? std::string_view() : from_c(*group), converted);
    });
}

inline std::int32_t running_v2(void* self, const queen_scope* scope,
                               const queen_running* partitions, const queen_usage* usages,
                               std::size_t count) noexcept {
    return SourceInstance::guarded(self, [&] {
        const auto time = [](std::int64_t ns) {
            return ns < 0 ? std::nullopt : std::optional(Nanoseconds(ns));
        };
        std::vector<Running> converted;
        converted.reserve(count);
        for (std::size_t i = 0; i < count; ++i) {
            const queen_running& one = partitions[i];
            const queen_usage usage = usages != nullptr ? usages[i] : queen_usage{-1, -1, 0, 0};
            converted.push_back({from_c(one.partition_id), one.jobs, one.finished,
                                 time(usage.duration), time(usage.leased_for), usage.weight,
                                 usage.limit});
        }
        SourceInstance::of(self).report_running(from_c(*scope), converted);
    });
}

inline std::int32_t running(void* self, const queen_scope* scope, const queen_running* partitions,
                            std::size_t count) noexcept {
    return running_v2(self, scope, partitions, nullptr, count);
}

inline std::int32_t consumer_stopped(void* self, const queen_queue* queue,
                                     queen_str consumer) noexcept {
    return SourceInstance::guarded(
        self, [&] { SourceInstance::of(self).consumer_stopped(from_c(*queue), from_c(consumer)); });
}

} // namespace source
} // namespace detail

/// The C table for a candidate source. `Make(Host&)` returns std::unique_ptr<CandidateSource>, or
/// throws ConfigError to reject an option.
template <auto Make>
inline constexpr queen_candidates candidates{
    sizeof(queen_candidates),
    0,
    detail::SourceInstance::create<Make>,
    detail::SourceInstance::destroy,
    detail::source::peek,
    detail::source::take,
    detail::source::settle,
    detail::source::mark,
    detail::source::released,
    detail::source::learn,
    detail::source::forget,
    detail::source::configured,
    detail::source::reseed_page,
    detail::source::reseed_done,
    detail::SourceInstance::tick,
    detail::source::stats,
    detail::source::missed,
    detail::source::wants_backlog,
    detail::source::settle_v2,
    detail::source::reseed_page_v2,
    detail::source::configured_v2,
    detail::source::take_v2,
    detail::source::withholds,
    detail::source::withheld_until,
    detail::source::prioritized,
    detail::source::running,
    detail::source::take_v3,
    detail::source::running_v2,
    detail::source::take_v4,
    detail::source::consumer_stopped,
};

} // namespace queen::plugin
