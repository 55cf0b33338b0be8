#include "store/pool/database_address.hpp"

#include "store/pool/conninfo.hpp"

#include <Poco/Logger.h>

#include <utility>

namespace queen::store {

DatabaseAddress::DatabaseAddress(std::string conninfo, Reload reload)
    : reload_(std::move(reload)), conninfo_(std::move(conninfo)) {}

std::string DatabaseAddress::conninfo() {
    if (reload_) {
        reload();
    }
    const std::lock_guard lock(mutex_);
    return with_host_first(conninfo_, host_, port_);
}

std::string DatabaseAddress::plugin_conninfo() {
    const std::string text = conninfo();
    const bool checked = plan_connection(text).target != ConnectionPlan::Target::any;
    const std::lock_guard lock(mutex_);
    return checked && pooled_ ? with_any_server(text) : text;
}

void DatabaseAddress::prefer(std::string host, std::string port, bool pooled) {
    const std::lock_guard lock(mutex_);
    host_ = std::move(host);
    port_ = std::move(port);
    pooled_ = pooled;
}

void DatabaseAddress::reload() {
    auto latest = reload_().and_then(complete_conninfo);
    auto& logger = Poco::Logger::get("queen.store");
    const std::lock_guard lock(mutex_);
    const bool failed_before = std::exchange(reload_failed_, !latest);
    if (!latest && !failed_before) { // libpq's message can quote the password
        logger.warning("the database.url file is unreadable or invalid; keeping the previous URL");
    } else if (latest && *latest != conninfo_) {
        conninfo_ = std::move(*latest);
        logger.information("the database.url file changed; new connections use " +
                           describe_conninfo(conninfo_));
    }
}

} // namespace queen::store
