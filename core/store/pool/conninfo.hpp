#pragma once
#include "base/result.hpp"

#include <string>
#include <vector>

namespace queen::store {

/// Adds the broker's defaults to a libpq URI or keyword list: the application name, UTF-8, a
/// connect timeout and TCP keepalives. They detect a half-open connection within 25 s while it is
/// idle or waiting for a result, and within 20 s while it is sending. A value that the operator set
/// is kept. With several hosts, the default is to connect only to one that accepts writes.
/// @errors invalid_argument, with libpq's message
Result<std::string> complete_conninfo(const std::string& url);

/// Rotates a host list so that it starts at the given host. Any other string is returned unchanged.
std::string with_host_first(const std::string& conninfo, const std::string& host,
                            const std::string& port);

/// Turns off libpq's own check of the server's role.
std::string with_any_server(std::string conninfo);

/// The connections to attempt, in order, and the server that is acceptable.
struct ConnectionPlan {
    enum class Target { any, primary, read_write };

    std::vector<std::string> conninfos;
    Target target = Target::any;
};

/// Splits a host list, so that the caller checks target_session_attrs with a query. libpq decides
/// at login, which a pooler accepts without its server and answers with cached parameters. A string
/// that asks for a standby, or that takes its hosts from a service file, is left to libpq.
/// A host's string does not depend on its position in the list.
ConnectionPlan plan_connection(const std::string& conninfo);

/// Empty if the string has none, or one with a comma.
std::string application_name_of(const std::string& conninfo);

/// Host, port, user and database for log lines; never a password.
std::string describe_conninfo(const std::string& conninfo);

} // namespace queen::store
