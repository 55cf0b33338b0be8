#include "app/part_options.hpp"
#include "base/text/formatted.hpp"
#include "cli/operations/checks.hpp"
#include "cli/text_table.hpp"
#include "store/pool/conninfo.hpp"

#include <algorithm>
#include <array>
#include <fstream>
#include <limits>
#include <ostream>

namespace queen::ctl {
namespace {

using Status = Finding::Status;

constexpr std::array kDoctor{
    kConfigFlag,
    kDataFlag,
    kDatabaseFlag,
    Flag{"full", "", "Try the encryption keys on all stored data, not on a sample."},
    Flag{"pid", "N", "Process id of the broker (default: the owner of the embedded database)."},
    Flag{"snapshot-age", "TIME", "Report transactions that are at least this old (default: 1m)."}};

const char* name_of(Status status) {
    constexpr std::array kNames{"ok", "skipped", "warning", "error"};
    return kNames.at(static_cast<std::size_t>(status));
}

std::vector<Finding> examine(const settings::Settings& settings, pid_t broker,
                             std::chrono::seconds max_age, Coverage coverage) {
    std::vector<Finding> findings;
    if (const auto database = Database::open(settings, Embedded::attach)) {
        findings = check_database(*database, app::session_count(settings), max_age);
        findings.insert(findings.begin(),
                        {"database", Status::ok,
                         formatted("PostgreSQL {}, {}", database->major(),
                                   store::describe_conninfo(database->conninfo))});
        findings.push_back(check_routes(*database));
        findings.push_back(check_keys(*database, settings, coverage));
        if (broker == 0 && settings.database.embedded) {
            std::ifstream(settings.data_directory + "/queend.lock") >> broker;
        }
    } else {
        findings.push_back({"database", Status::error, database.error().message,
                            settings.database.embedded
                                ? "Start the broker, or pass its --config or --data."
                                : "Check database.url and the server's log."});
    }
    findings.push_back(settings.database.embedded
                           ? check_database_disk(settings)
                           : Finding{"database disk", Status::skipped, "the database is external",
                                     "Check the free space on the database server."});
    findings.push_back(check_disk("spool disk", settings.spool.directory,
                                  static_cast<std::uintmax_t>(settings.spool.max_bytes)));
    findings.push_back(check_descriptors(broker, settings.limits.connections));
    return findings;
}

void print_json(std::ostream& stream, const std::vector<Finding>& findings) {
    std::string text;
    json::Writer out(text);
    out.begin_object();
    for (const Finding& finding : findings) {
        out.key(finding.check).begin_object().key("status").string(name_of(finding.status));
        out.key("detail").string(finding.detail).key("advice").string(finding.advice).end_object();
    }
    out.end_object();
    stream << text << "\n";
}

void print_table(std::ostream& stream, const std::vector<Finding>& findings) {
    TextTable table({{"CHECK"}, {"STATUS"}, {"DETAIL"}});
    for (const Finding& finding : findings) {
        table.add({finding.check, name_of(finding.status), finding.detail});
        if (!finding.advice.empty()) {
            table.add({"", "", finding.advice});
        }
    }
    table.print(stream);
}

} // namespace

const std::span<const Flag> kDoctorFlags = kDoctor;

Result<Exit> doctor(Session& session) {
    const auto words = session.arguments.expect(0, 0, "");
    const auto pid = session.arguments.whole("pid", 0, 1, std::numeric_limits<pid_t>::max());
    const auto age = session.arguments.duration("snapshot-age");
    const auto settings = broker_settings(session);
    if (const Error* error = first_error(words, pid, age, settings)) {
        return fail(*error);
    }
    const auto findings =
        examine(*settings, static_cast<pid_t>(*pid),
                std::chrono::ceil<std::chrono::seconds>(age->value_or(std::chrono::minutes(1))),
                session.arguments.has("full") ? Coverage::everything : Coverage::sample);
    (session.json() ? print_json : print_table)(session.terminal.out, findings);
    return std::ranges::contains(findings, Status::error, &Finding::status) ? Exit::failed
                                                                            : Exit::ok;
}

} // namespace queen::ctl
