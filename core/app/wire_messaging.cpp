// Constructs the parts that move messages: push, pop, ack, transactions and timers.
#include "app/broker_parts.hpp"
#include "app/embedded/disk_keeper.hpp"
#include "app/part_options.hpp"
#include "broker/ack/ack.hpp"
#include "broker/ack/ack_registry.hpp"
#include "broker/ack/cursor_acks.hpp"
#include "broker/claims/consumer_batches.hpp"
#include "broker/dead_letters/exhausted.hpp"
#include "broker/enqueue/relay.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "broker/kv/kv.hpp"
#include "broker/peers/switches.hpp"
#include "broker/pop/pop.hpp"
#include "broker/push/append.hpp"
#include "broker/push/dedup_cache.hpp"
#include "broker/push/encryption.hpp"
#include "broker/push/group_commit.hpp"
#include "broker/push/pending_limits.hpp"
#include "broker/spool/spool.hpp"
#include "broker/timers/active_driver.hpp"
#include "broker/timers/timers.hpp"
#include "broker/transactions/transaction.hpp"
#include "store/pool/disk_guard.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pooled_database.hpp"

#include <Poco/Logger.h>

namespace queen::app {
namespace {

void warn(const std::string& text) {
    Poco::Logger::get("queend").warning(text);
}

} // namespace

void BrokerApp::Parts::make_push() {
    const auto wait = settings.database.statement_timeout;
    if (settings.dedup.cache) {
        dedup = std::make_unique<broker::DedupCache>(
            *ticker, clock,
            broker::DedupCache::Options{
                .bytes = static_cast<std::size_t>(settings.dedup.cache_bytes), .warn = warn});
    }
    encryption = std::make_shared<broker::Encryption>(cipher);
    originals = std::make_unique<broker::Originals>(*database, *segments, cipher.get());
    group_commit = std::make_unique<broker::GroupCommit>(
        broker::GroupCommit::Dependencies{
            std::bind_front(broker::append_segments, std::ref(*database)), *originals, *announcer,
            *encryption, *activity, clock, dedup.get(), segment_cache.get()},
        broker::GroupCommit::Options{
            .zstd_level = static_cast<int>(settings.zstd_level),
            .wait = wait,
            .limits = {.max_flushes = max_batches(session_count(settings))}});
    pending_limits =
        std::make_unique<broker::PendingLimits>(*database, activity->events, clock, warn);
}

void BrokerApp::Parts::make_spool() {
    spool_thread = std::make_unique<TickerThread>(clock);
    spool = std::make_unique<broker::Spool>(
        broker::Spool::Dependencies{
            .store = std::bind_front(&broker::GroupCommit::store, group_commit.get()),
            .maintenance = [this] { return switches->push_maintenance(); },
            .warn = warn,
            .database = *database,
            .thread = *spool_thread,
            .workers = *executor,
            .clock = clock,
            .cipher = cipher.get(),
            .has_room =
                [this](std::uint64_t bytes) {
                    return !disk_keeper ||
                           disk_keeper->has_room_to_spool(settings.spool.directory, bytes);
                }},
        broker::Spool::Options{.directory = settings.spool.directory,
                               .on_outage = settings.spool.on_outage,
                               .max_bytes = static_cast<std::uint64_t>(settings.spool.max_bytes)});
}

void BrokerApp::Parts::make_relay() {
    relay = std::make_unique<broker::Relay>(
        broker::Relay::Dependencies{
            .database = *database,
            .announcer = *announcer,
            .timers = *timers,
            .originals = *originals,
            .activity = *activity,
            .ticker = *ticker,
            .workers = *executor,
            .clock = clock,
            .cipher = cipher.get(),
            .dedup = dedup.get(),
            .enabled = [this] { return !switches->push_maintenance() && !disk->status().full; },
            .warn = warn},
        broker::Relay::Options{.interval = settings.enqueue.poll_interval,
                               .zstd_level = static_cast<int>(settings.zstd_level)});
}

void BrokerApp::Parts::make_pop_and_ack() {
    const auto wait = settings.database.statement_timeout;
    if (settings.ack.registry) {
        ack_registry = std::make_unique<broker::AckRegistry>(
            clock, broker::AckRegistry::Options{
                       .bytes = static_cast<std::size_t>(settings.ack.registry_bytes)});
    }
    consumer_batches = std::make_unique<broker::ConsumerBatches>(
        *database, *segment_cache, *executor, clock, max_batches(session_count(settings)),
        std::bind_front(broker::announce_completion, std::ref(*announcer)));
    pop = std::make_unique<broker::Pop>(
        broker::Pop::Services{*database, *consumer_batches, *sources, *announcer, *parking,
                              *executor, *ticker, clock},
        broker::Pop::Options{
            .wait = wait,
            .pending_gate = settings.pop.pending_gate,
            .parked = static_cast<std::size_t>(settings.limits.parked),
            .paused = [this] { return switches->pops_paused(); },
            .activity = activity,
            .max_bytes = settings.limits.answer_bytes,
            .starvation_limit = settings.pop.starvation_limit,
            .withhold_limit = settings.pop.withhold_limit,
            .warn = warn,
            .responses = &responses,
            .registry = ack_registry.get(),
            .cipher = cipher.get(),
            .remove_exhausted =
                [this](const broker::Exhausted& messages) {
                    return broker::remove_exhausted(*database, *acks, *transactions, cipher.get(),
                                                    messages);
                },
            .acknowledge =
                [this](const broker::AckRequest& request) { return acks->ack(request); }});
    acks = std::make_unique<broker::Acks>(
        broker::Acks::Dependencies{*database, *consumer_batches, *segments, *announcer, *executor,
                                   clock, *activity, ack_registry.get()},
        broker::Acks::Options{.wait = wait, .max_batches = max_batches(session_count(settings))});
}

void BrokerApp::Parts::make_transactions_and_timers() {
    const auto wait = settings.database.statement_timeout;
    firing_metrics = std::make_unique<broker::FiringMetrics>();
    timer_driver = std::make_unique<broker::ActiveDriver>(broker::TimerFiring::Services{
        .database = *database,
        .announcer = *announcer,
        .activity = *activity,
        .metrics = *firing_metrics,
        .ticker = *ticker,
        .workers = *executor,
        .clock = clock,
        .zstd_level = static_cast<int>(settings.zstd_level),
        .enabled = [this] { return switches->timers_fire() && !disk->status().full; },
        .cipher = cipher.get()});
    const auto wake_driver = [this](SteadyTime earliest) {
        if (const auto driver = timer_driver->get()) {
            driver->scheduled(earliest);
        }
    };
    timers = std::make_unique<broker::Timers>(
        *database, *encryption, *activity, clock,
        broker::Timers::Hooks{.enabled = [this] { return switches->timers_schedule(); },
                              .scheduled = wake_driver});
    kv = std::make_unique<broker::KeyValues>(*database, *executor, clock, wait);
    transactions = std::make_unique<broker::Transactions>(
        broker::Transactions::Dependencies{.database = *database,
                                           .segments = *segments,
                                           .announcer = *announcer,
                                           .encryption = *encryption,
                                           .timers = *timers,
                                           .workers = *executor,
                                           .clock = clock,
                                           .activity = *activity,
                                           .dedup = dedup.get(),
                                           .registry = ack_registry.get(),
                                           .kv_enabled = [this] { return switches->kv(); },
                                           .moved =
                                               [this](const broker::CursorChange& change) {
                                                   announce_cursor_change(*pop, *announcer, change);
                                               }},
        broker::Transactions::Options{.zstd_level = static_cast<int>(settings.zstd_level),
                                      .wait = wait,
                                      .max_batches = max_batches(session_count(settings))});
}

} // namespace queen::app
