// queen/plugin/entry_candidates.hpp - exports a CandidateSource as the C table in abi.h.
#pragma once
#include <queen/plugin/candidates.hpp>
#include <queen/plugin/entry_common.hpp>

namespace queen::plugin {

/// Broker services for one candidate source.
class Host final : public HostView, public CandidateHost {
public:
    /// @errors throws if the broker does not support candidate sources
    explicit Host(const queen_host* host)
        : HostView(host), candidates_(offered<queen_host_candidates>(QUEEN_HOST_CANDIDATES)) {}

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
        const queen_scope c_scope = to_c(scope);
        candidates_.wake_consumer(raw(), &c_scope, to_c(consumer));
    }
    double cluster_share(const Scope& scope, std::string_view name, double demand) override {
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
        const queen_scope c_scope = to_c(scope);
        candidates_.scope_error(raw(), &c_scope, to_c(text));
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

/// The services of one take().
class Sink final : public Names, public Keys {
public:
    Sink(const queen_take* take, const queen_name_sink* sink) noexcept : take_(take), sink_(sink) {}
    bool add(std::string_view partition, std::uint64_t token) override {
        return sink_->add(sink_->self, to_c(partition), token) == 0;
    }
    bool add_counted(std::string_view partition, std::uint64_t token,
                     std::uint32_t count) override {
        return sink_->add_counted(sink_->self, to_c(partition), token, count) == 0;
    }
    std::span<const queen_weight> weights() const override {
        return {take_->weights, take_->weight_count};
    }
    void recount(const Uuid& partition_id) override {
        const queen_uuid id = to_c(partition_id);
        sink_->recount(sink_->self, &id);
    }

private:
    const queen_take* take_;
    const queen_name_sink* sink_;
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

inline std::int32_t take(void* self, const queen_take* take, const queen_name_sink* sink,
                         queen_selection* out) noexcept {
    return SourceInstance::guarded(self, [&] {
        Sink services(take, sink);
        const auto is = [take](std::uint32_t flag) { return (take->queue_flags & flag) != 0; };
        Selection made = SourceInstance::of(self).take(
            {from_c(take->scope), take->round, take->partitions, take->messages, take->limit,
             from_c(take->consumer), take->batch, is(QUEEN_QUEUE_UNORDERED), is(QUEEN_QUEUE_KEYED),
             is(QUEEN_QUEUE_RATED), Labels{from_c(take->labels)},
             sink->recount != nullptr ? &services : nullptr, take->slots, take->weights_version},
            services);
        // Nothing may throw after this point, so that the cookie always has exactly one owner.
        *out = {static_cast<std::int32_t>(made.pick),
                (made.holds_window ? QUEEN_HOLDS_WINDOW : 0u) |
                    (made.loading ? QUEEN_LOADING : 0u) |
                    (made.overrides_priorities ? QUEEN_OVERRIDES_PRIORITIES : 0u) |
                    (made.uses_weights ? QUEEN_USES_WEIGHTS : 0u) |
                    (made.keeps_counts ? QUEEN_KEEPS_COUNTS : 0u),
                made.window.count(), made.cookie.release(), made.max_messages};
    });
}

inline std::int32_t settle(void* self, const queen_scope* scope, void* cookie,
                           const queen_verdict* verdicts, std::size_t count) noexcept {
    std::unique_ptr<Cookie> owned(static_cast<Cookie*>(cookie)); // freed even on failure
    const std::int32_t result = SourceInstance::guarded(self, [&] {
        const Converted<Verdict> converted(std::span<const queen_verdict>(verdicts, count));
        SourceInstance::of(self).settle(from_c(*scope), std::move(owned), converted.view());
    });
    return static_cast<SourceInstance*>(self)->host.take_failure() ? 1 : result;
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

inline std::int32_t configured(void* self, const queen_queue* queue,
                               const queen_queue_config* config) noexcept {
    return SourceInstance::guarded(
        self, [&] { SourceInstance::of(self).configured(from_c(*queue), from_c(*config)); });
}

inline std::int32_t reseed_page(void* self, const queen_scope* scope, std::uint64_t ticket,
                                const queen_reseed_row* rows, std::size_t count) noexcept {
    bool more = false;
    const std::int32_t fault = SourceInstance::guarded(self, [&] {
        const Converted<ReseedRow> converted(std::span<const queen_reseed_row>(rows, count));
        more = SourceInstance::of(self).reseed_page(from_c(*scope), ticket, converted.view());
    });
    return fault != 0 || more ? fault : QUEEN_RESEED_ENOUGH;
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

inline std::uint32_t traits(void* self) noexcept {
    std::uint32_t flags = 0;
    SourceInstance::guarded(self, [&] {
        const CandidateSource& source = SourceInstance::of(self);
        flags = (source.wants_backlog() ? QUEEN_WANTS_BACKLOG : 0U) |
                (source.withholds_partitions() ? QUEEN_WITHHOLDS : 0U);
    });
    return flags;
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
        const Converted<WaitingPriority> converted(std::span(partitions, count));
        SourceInstance::of(self).prioritized(from_c(*queue),
                                             group == nullptr ? std::string_view() : from_c(*group),
                                             converted.view());
    });
}

inline std::int32_t running(void* self, const queen_scope* scope, const queen_running* partitions,
                            std::size_t count) noexcept {
    return SourceInstance::guarded(self, [&] {
        const Converted<Running> converted(std::span(partitions, count));
        SourceInstance::of(self).report_running(from_c(*scope), converted.view());
    });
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
    detail::source::traits,
    detail::source::withheld_until,
    detail::source::prioritized,
    detail::source::running,
    detail::source::consumer_stopped,
};

} // namespace queen::plugin
