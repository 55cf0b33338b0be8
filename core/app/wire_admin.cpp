// Constructs the parts behind the administration routes.
#include "app/broker_parts.hpp"

#include <Poco/Logger.h>

namespace queen::app {

void BrokerApp::Parts::make_switches() {
    using broker::SwitchKey;
    const auto changed = [this](SwitchKey key, bool enabled) {
        if (key == SwitchKey::maintenance) {
            spool->maintenance_changed();
        } else if (key == SwitchKey::pop_maintenance && enabled) {
            parking->wake_everyone(); // parked pops respond that pops are paused
        }
    };
    const auto notify_peers = [this](SwitchKey key, bool enabled) {
        plugin::Hint hint{.kind = plugin::HintKind::switched, .enabled = enabled};
        hint.subject = broker::subject_of(key);
        announcer->tell_peers(hint);
    };
    switches = std::make_unique<broker::Switches>(
        *database, *ticker, *executor, clock,
        broker::Switches::Options{
            .interval = settings.system.switches_refresh,
            .log = [](const std::string& line) { Poco::Logger::get("queend").warning(line); },
            .changed = changed,
            .stored = notify_peers});
}

void BrokerApp::Parts::make_admin() {
    const auto wait = settings.database.statement_timeout;
    cursor_watcher = std::make_unique<broker::CursorWatcher>(
        *database, *ticker, *executor, clock,
        broker::CursorWatcher::Options{.interval = settings.groups.repair_interval,
                                       .apply = [this](const broker::CursorChange& change) {
                                           apply_cursor_change(*pop, *announcer, change);
                                       }});
    dead_letters =
        std::make_unique<broker::DeadLetterBrowser>(*database, browsing, clock, cipher.get());
    replayer = std::make_unique<broker::Replayer>(*database, *announcer, *encryption,
                                                  static_cast<int>(settings.zstd_level));
    messages = std::make_unique<broker::MessageBrowser>(*database, *segments, browsing, clock,
                                                        cipher.get());
    fetcher = std::make_unique<broker::Fetcher>(
        *database, *segments, *parking, *executor, *ticker, clock,
        broker::Fetcher::Options{.max_bytes = settings.limits.answer_bytes,
                                 .max_parked = static_cast<std::size_t>(settings.limits.parked),
                                 .wait = wait,
                                 .cipher = cipher.get(),
                                 .responses = &responses});
}

} // namespace queen::app
