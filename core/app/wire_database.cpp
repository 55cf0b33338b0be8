// Starts or connects to the database, installs the schema and opens the connection pool.
#include "app/broker_parts.hpp"
#include "app/embedded/disk_keeper.hpp"
#include "app/embedded/embedded_postgres.hpp"
#include "app/part_options.hpp"
#include "base/text/formatted.hpp"
#include "broker/segment_cache.hpp"
#include "broker/segments.hpp"
#include "settings/secrets.hpp"
#include "store/pool/conninfo.hpp"
#include "store/pool/database_address.hpp"
#include "store/pool/disk_guard.hpp"
#include "store/pool/executor.hpp"
#include "store/pool/pg_session.hpp"
#include "store/pool/pooled_database.hpp"
#include "store/schema/installer.hpp"

#include <Poco/Logger.h>

namespace queen::app {
namespace {

/// An embedded server has connections for two brokers of this size, because a second one may use it
/// by URL. The spare ones are for the installer and the operator.
constexpr int kBrokers = 2;
constexpr int kSpareConnections = 16;

} // namespace

void BrokerApp::Parts::guard_disk() {
    const auto log = [](bool full, const std::string& line) {
        Poco::Logger& logger = Poco::Logger::get("queend");
        full ? logger.error(line) : logger.information(line);
    };
    if (postgres) {
        disk_keeper =
            std::make_unique<DiskKeeper>(*postgres, settings.database.disk_reserve, log, clock);
        disk = &disk_keeper->guard();
    } else {
        external_disk =
            std::make_unique<store::DiskGuard>(store::DiskGuard::Options{.log = log}, clock);
        disk = external_disk.get();
    }
}

Result<void> BrokerApp::Parts::open_database(const std::stop_token& stop) {
    const auto sessions = session_count(settings);
    auto url = settings.database.url;
    if (settings.database.embedded) {
        auto started = EmbeddedPostgres::start(
            {.data_directory = settings.data_directory,
             .max_connections = kBrokers * static_cast<int>(sessions) + kSpareConnections});
        if (!started) {
            return fail(std::move(started).error());
        }
        postgres = std::move(*started);
        url = postgres->conninfo();
    }
    guard_disk();
    auto complete = store::complete_conninfo(url);
    if (!complete) {
        return fail(std::move(complete).error());
    }
    store::DatabaseAddress::Reload reload;
    if (const auto& file = settings.database.url_file; !file.empty()) {
        reload = [file] {
            auto text = settings::read_secret_file("file:" + file, {});
            return text.and_then(settings::check_uri_password).and_then([&text] { return text; });
        };
    }
    address = std::make_shared<store::DatabaseAddress>(*complete, std::move(reload));
    store::Installer installer(address, {.apply = settings.database.apply_schema});
    const std::stop_callback interrupt(stop, [&installer] { installer.interrupt(); });
    auto installed = installer.run();
    if (!installed) {
        return fail(std::move(installed).error());
    }
    const auto limits = store::StatementLimits::around(settings.database.statement_timeout);
    executor = std::make_unique<store::Executor>(
        store::Executor::Options{.sessions = sessions, .spare_sessions = sessions / 8},
        [this, limits]() -> std::unique_ptr<store::Session> {
            return disk->guard(std::make_unique<store::PgSession>(address, limits));
        },
        clock);
    if (disk_keeper) {
        disk_keeper->attach(*executor);
    }
    database = std::make_unique<store::PooledDatabase>(*executor, clock,
                                                       settings.database.statement_timeout);
    segments = std::make_unique<broker::Segments>(*database, *executor, clock,
                                                  settings.database.statement_timeout);
    segment_cache = std::make_unique<broker::SegmentCache>(
        clock, static_cast<std::size_t>(settings.segment_cache_bytes));
    Poco::Logger::get("queend").information(
        formatted("database {} sessions={}", store::describe_conninfo(*complete), sessions));
    return {};
}

} // namespace queen::app
