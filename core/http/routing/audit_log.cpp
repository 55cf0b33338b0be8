#include "http/routing/audit_log.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "http/parsing/body_value.hpp"

#include <Poco/Logger.h>

#include <algorithm>

namespace queen::http {
namespace {

constexpr std::size_t kMaxAuditBytes = 1024; // a guess that leaves room for all options of a queue

/// A JSON string, with escapes also for the characters that JSON would allow to change the display.
std::string quote(std::string_view text) {
    const std::string quoted = json::quoted(std::string(text.substr(0, kMaxAuditBytes)) +
                                            (text.size() > kMaxAuditBytes ? "..." : ""));
    std::string out;
    for (std::string_view rest = quoted; !rest.empty();) {
        const auto character = rest.substr(0, std::max<std::size_t>(utf8_length(rest), 1));
        if (const char32_t code = code_point_of(character); affects_display(code)) {
            const std::string bytes{static_cast<char>(code >> 8U), static_cast<char>(code)};
            out += "\\u" + to_hex(bytes);
        } else {
            out += character;
        }
        rest.remove_prefix(character.size());
    }
    return out;
}

} // namespace

std::string without_argument_values(std::string_view body) {
    const auto root = BodyValue::parse_object(body);
    if (!root) {
        return std::string(body.substr(0, body.find("\"arg")));
    }
    std::string out;
    const char* copied_to = body.data();
    for (const auto& member : *root) {
        if (!member.name.starts_with("arg")) { // a misspelt name is rejected, but still logged
            continue;
        }
        const std::string_view values = member.value.bytes();
        out.append(copied_to, values.data()).append("[");
        for (const auto& argument : member.value) {
            out.append(argument.index > 0 ? "," : "").append(json::quoted(argument.name));
        }
        out.append("]");
        copied_to = values.data() + values.size();
    }
    return out.append(copied_to, body.data() + body.size());
}

std::string format_audit_record(const AuditRecord& record) {
    std::string line =
        formatted("action={} caller={} tenant={} status={} target={}", quote(record.action),
                  quote(record.caller), record.tenant, record.status, quote(record.target));
    if (!record.input.empty()) {
        line += " input=" + quote(record.input);
    }
    return line;
}

void audit(const AuditRecord& record) {
    Poco::Logger::get("audit").notice(format_audit_record(record));
}

} // namespace queen::http
