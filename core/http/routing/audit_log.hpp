// The log of administrative actions, for the native and the SQS API.
#pragma once
#include <string>
#include <string_view>

namespace queen::http {

struct AuditRecord {
    std::string_view action; ///< the route, or the name of the SQS action
    std::string_view caller; ///< the token's subject or the key's id; empty if there is none
    std::string_view tenant;
    std::string_view target; ///< the path, with the query unless it holds a secret
    std::string_view input;  ///< the body or the parameters; must not hold a payload or a secret
    int status = 0;
};

/// A request body in which the member `args` has only its names, because its values are parts of
/// payloads. A body that is not valid ends before that member.
std::string without_argument_values(std::string_view body);

/// One line of key=value pairs. Each string is cut to 1 KiB and quoted as in JSON, so that it
/// cannot end the line, add a field or control a terminal.
std::string format_audit_record(const AuditRecord& record);

/// Logs the record with the source `audit` and the level `notice`. @thread any
void audit(const AuditRecord& record);

} // namespace queen::http
