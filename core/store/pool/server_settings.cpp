#include "store/pool/server_settings.hpp"

namespace queen::store {
namespace {

enum class Scope { session, transaction };

std::string set(const std::string& name, const std::string& expression, Scope scope) {
    return "set_config('" + name + "', " + expression +
           (scope == Scope::transaction ? ", true)" : ", false)");
}

std::string pin_durability(Scope scope) {
    // Setting NULL resets the parameter and returns the configured value.
    const std::string configured = set("synchronous_commit", "null", scope);
    return set("synchronous_commit", "coalesce(nullif(" + configured + ", 'off'), 'on')", scope);
}

std::string limit_time(std::chrono::milliseconds timeout, Scope scope) {
    return set("statement_timeout", "'" + std::to_string(timeout.count()) + "'", scope);
}

std::string overrides(Scope scope) {
    // A parameter that this server version does not have is skipped.
    const auto disable_if_known = [scope](const std::string& name) {
        return "case when current_setting('" + name + "', true) is not null then " +
               set(name, "'0'", scope) + " end";
    };
    std::string sql = "select " + pin_durability(scope);
    sql += ", " + set("lock_timeout", "'0'", scope);
    sql += ", " + disable_if_known("transaction_timeout");
    sql += ", " + set("client_min_messages", "'warning'", scope);
    sql += ", " + set("jit", "'off'", scope);
    if (scope == Scope::session) {
        sql += ", " + disable_if_known("idle_session_timeout");
        sql += ", " + set("default_transaction_isolation", "'read committed'", scope);
    } else {
        sql += ", " + set("transaction_isolation", "'read committed'", scope);
    }
    return sql;
}

} // namespace

std::string session_settings(std::chrono::milliseconds timeout) {
    return overrides(Scope::session) + ", " + limit_time(timeout, Scope::session);
}

std::string session_timeout(std::chrono::milliseconds timeout) {
    return "select " + limit_time(timeout, Scope::session);
}

std::string durability_refresh() {
    return "select " + pin_durability(Scope::session);
}

std::string transaction_settings(std::chrono::milliseconds timeout) {
    static const std::string fixed = overrides(Scope::transaction) + ", ";
    return fixed + limit_time(timeout, Scope::transaction);
}

} // namespace queen::store
