// Constructs the guard of the database's disk.
#include "app/broker_parts.hpp"

#include <Poco/Logger.h>

namespace queen::app {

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

} // namespace queen::app
