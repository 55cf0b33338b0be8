#include "store/pool/conninfo.hpp"

#include <libpq-fe.h>

#include <array>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::store {
namespace {

/// Keep-alive: 10 s idle, then three probes 5 s apart = 25 s. tcp_user_timeout bounds data that is
/// sent and never acknowledged, which keep-alive does not see. Both are no-ops on a unix socket.
constexpr std::array<std::pair<std::string_view, std::string_view>, 8> kDefaults{{
    {"application_name", "queend"},
    {"client_encoding", "UTF8"},
    {"connect_timeout", "5"}, // s
    {"keepalives", "1"},
    {"keepalives_idle", "10"},    // s
    {"keepalives_interval", "5"}, // s
    {"keepalives_count", "3"},
    {"tcp_user_timeout", "20000"}, // ms
}};

using Options = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;

Options parse(const std::string& url, std::string& why) {
    char* message = nullptr;
    Options options(PQconninfoParse(url.c_str(), &message), &PQconninfoFree);
    if (message != nullptr) {
        why = message;
        PQfreemem(message);
        while (!why.empty() && why.back() == '\n') {
            why.pop_back();
        }
    }
    return options;
}

void append(std::string& out, std::string_view keyword, std::string_view value) {
    if (!out.empty()) {
        out += ' ';
    }
    out.append(keyword).append("='");
    for (const char c : value) {
        if (c == '\'' || c == '\\') {
            out += '\\';
        }
        out += c;
    }
    out += '\'';
}

/// The comma-separated values of an option; empty if it is not set.
std::vector<std::string> values_of(const Options& options, std::string_view keyword) {
    std::vector<std::string> values;
    for (const PQconninfoOption* option = options.get(); option && option->keyword != nullptr;
         ++option) {
        if (keyword != option->keyword || option->val == nullptr) {
            continue;
        }
        values.emplace_back();
        for (const char c : std::string_view(option->val)) {
            if (c == ',') {
                values.emplace_back();
            } else {
                values.back() += c;
            }
        }
    }
    return values;
}

std::vector<std::string> hosts_of(const Options& options) {
    auto hosts = values_of(options, "host");
    return hosts.empty() ? values_of(options, "hostaddr") : hosts;
}

} // namespace

Result<std::string> complete_conninfo(const std::string& url) {
    std::string why;
    const Options options = parse(url, why);
    if (!options) {
        return fail(Errc::invalid_argument, "database url: " + why);
    }
    std::string out;
    for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
        if (option->val != nullptr) {
            append(out, option->keyword, option->val);
            continue;
        }
        if (std::string_view(option->keyword) == "target_session_attrs" &&
            hosts_of(options).size() > 1) {
            append(out, option->keyword, "read-write");
        }
        for (const auto& [keyword, value] : kDefaults) {
            if (keyword == option->keyword) {
                append(out, keyword, value);
            }
        }
    }
    return out;
}

std::string application_name_of(const std::string& conninfo) {
    std::string why;
    const auto names = values_of(parse(conninfo, why), "application_name");
    return names.size() == 1 ? names.front() : "";
}

std::string with_host_first(const std::string& conninfo, const std::string& host,
                            const std::string& port) {
    std::string why;
    const Options options = parse(conninfo, why);
    const auto hosts = hosts_of(options);
    const auto ports = values_of(options, "port");
    const auto matches = [&](std::size_t i) {
        return hosts[i] == host && (ports.size() != hosts.size() || ports[i] == port);
    };
    std::size_t first = 0;
    while (first < hosts.size() && !matches(first)) {
        ++first;
    }
    std::string out = conninfo;
    if (first == 0 || first == hosts.size()) {
        return out;
    }
    for (const std::string_view keyword : {"host", "hostaddr", "port"}) {
        const auto values = values_of(options, keyword);
        if (values.size() != hosts.size()) {
            continue;
        }
        std::string list = values[first];
        for (std::size_t i = 1; i < values.size(); ++i) {
            list += "," + values[(first + i) % values.size()];
        }
        append(out, keyword, list); // the last occurrence of a keyword wins
    }
    return out;
}

std::string with_any_server(std::string conninfo) {
    append(conninfo, "target_session_attrs", "any");
    return conninfo;
}

ConnectionPlan plan_connection(const std::string& conninfo) {
    using Target = ConnectionPlan::Target;
    std::string why;
    const Options options = parse(conninfo, why);
    const std::size_t hosts = hosts_of(options).size();
    const auto attributes = values_of(options, "target_session_attrs");
    const std::string wanted = attributes.size() == 1 ? attributes.front() : "";
    if (hosts == 0 || (wanted != "any" && wanted != "primary" && wanted != "read-write")) {
        return {{conninfo}};
    }
    ConnectionPlan plan{std::vector(hosts, with_any_server(conninfo)), wanted == "any" ? Target::any
                                                                       : wanted == "primary"
                                                                           ? Target::primary
                                                                           : Target::read_write};
    for (const std::string_view keyword : {"host", "hostaddr", "port"}) {
        const auto values = values_of(options, keyword);
        if (values.size() == hosts) {
            for (std::size_t i = 0; i < hosts; ++i) {
                append(plan.conninfos[i], keyword, values[i]);
            }
        } else if (values.size() > (keyword == "port" ? 1U : 0U)) {
            return {{conninfo}}; // libpq reports the mismatch
        }
    }
    for (std::string& each : plan.conninfos) { // drops the overridden lists
        each = complete_conninfo(each).value_or(each);
    }
    return plan;
}

std::string describe_conninfo(const std::string& conninfo) {
    std::string why;
    const Options options = parse(conninfo, why);
    std::string out;
    for (const PQconninfoOption* option = options.get(); option && option->keyword != nullptr;
         ++option) {
        const std::string_view keyword = option->keyword;
        const bool shown = keyword == "host" || keyword == "hostaddr" || keyword == "port" ||
                           keyword == "user" || keyword == "dbname";
        if (shown && option->val != nullptr) {
            out.append(out.empty() ? "" : " ").append(keyword).append("=").append(option->val);
        }
    }
    return out;
}

} // namespace queen::store
