// Constructs the parts behind the administration routes.
#include "app/broker_parts.hpp"
#include "broker/dead_letters/replay.hpp"
#include "broker/fetch/fetcher.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "broker/messages/message_browser.hpp"
#include "broker/queues/queue_lookup.hpp"
#include "metrics/activity.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pooled_database.hpp"

namespace queen::app {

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
    messages = std::make_unique<broker::MessageBrowser>(*database, browsing, clock, cipher.get());
    queue_lookup = std::make_unique<broker::QueueLookup>(*database);
    fetcher = std::make_unique<broker::Fetcher>(
        *database, *parking, *executor, *ticker, clock,
        broker::Fetcher::Options{.max_bytes = settings.limits.answer_bytes,
                                 .max_parked = static_cast<std::size_t>(settings.limits.parked),
                                 .wait = wait,
                                 .cipher = cipher.get(),
                                 .responses = &responses,
                                 .events = &activity->events});
}

} // namespace queen::app
