// Constructs the parts behind the administration routes.
#include "app/broker_parts.hpp"
#include "store/fetch/pg_fetch_store.hpp"
#include "store/tenants/pg_tenant_store.hpp"

#include <Poco/Logger.h>

#include <random>

namespace queen::app {

void BrokerApp::Parts::make_switches() {
    const auto wait = settings.database.statement_timeout;
    switches = std::make_unique<broker::Switches>(
        *system_store, *parking, *ticker, clock,
        broker::Switches::Options{
            .wait = wait,
            .every = settings.system.switches_refresh,
            .log = [](const std::string& line) { Poco::Logger::get("queend").warning(line); },
            .was_set =
                [this](SwitchKey key, bool enabled) {
                    plugin::Hint hint{.kind = plugin::HintKind::switched, .enabled = enabled};
                    hint.subject = broker::subject_of(key);
                    announcer->tell_peers(hint);
                },
            .push_maintenance_changed = [this] { spool->maintenance_changed(); }});
}

void BrokerApp::Parts::make_admin() {
    const auto wait = settings.database.statement_timeout;
    admin = std::make_unique<broker::Admin>(*store, *pop, *announcer, clock, wait);
    readiness = std::make_unique<broker::Readiness>(*store, *ticker, clock);
    moved_cursors = std::make_unique<broker::MovedCursors>(*pop, *announcer);
    groups = std::make_unique<broker::Groups>(*group_store, *moved_cursors, admin->figures(), clock,
                                              wait);
    repairs = broker::RepairReader::make(
        *group_store, *ticker, *executor, clock,
        [this](const Repair& repair) { moved_cursors->tell(repair); },
        {.interval = settings.groups.repair_interval,
         .wait = wait,
         .jitter = [random = std::minstd_rand(std::random_device{}())]() mutable {
             return std::uniform_real_distribution<double>()(random);
         }});
    browsing = std::make_unique<broker::FigureReads>(clock, wait);
    letters = std::make_unique<broker::DeadLetters>(
        *letter_store, *announcer, *browsing, clock,
        broker::DeadLetters::Options{.zstd_level = static_cast<int>(settings.zstd_level),
                                     .wait = wait,
                                     .encryption = encryption});
    messages = std::make_unique<broker::MessageBrowser>(*message_store, *letter_store, *browsing,
                                                        clock, cipher.get());
    const store::StatementRunner runner(*asker, store::Lane::admin, clock, wait);
    tenant_store = store::make_tenant_store(runner);
    fetch_store = store::make_fetch_store(*asker, clock, wait, splitter);
    fetcher = std::make_unique<broker::Fetcher>(
        *fetch_store, *parking, *executor, *ticker, clock,
        broker::Fetcher::Options{.max_bytes = settings.limits.answer_bytes,
                                 .max_parked = static_cast<std::size_t>(settings.limits.parked),
                                 .cipher = cipher.get(),
                                 .responses = &responses});
}

} // namespace queen::app
