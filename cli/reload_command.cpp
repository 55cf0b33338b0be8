// queenctl reload: reloads the broker's configuration and prints the differences.
#include "cli/command.hpp"
#include "cli/text_table.hpp"

#include <ostream>
#include <sstream>

namespace queen::ctl {
namespace {

void print_changes(std::ostream& out, std::string_view heading, json::Value changes) {
    if (changes.size() > 0) {
        out << heading << "\n";
    }
    for (std::size_t i = 0; i < changes.size(); ++i) {
        const json::Value change = changes.at(i);
        for (const auto& [sign, side] : {std::pair{"- ", "from"}, std::pair{"+ ", "to"}}) {
            if (change[side].is(json::Kind::string)) {
                out << sign << printable(change["option"].string()) << ": "
                    << printable(change[side].string()) << "\n";
            }
        }
    }
}

void print_other_brokers(std::ostream& out, json::Value others) {
    const json::Value differing = others["differing"];
    if (others.is(json::Kind::null)) {
        out << "The database did not respond, so other brokers may still differ.\n";
    } else if (differing.size() > 0) {
        out << "Other brokers that still have different routes or sources: " << differing.size()
            << " of " << others["count"].raw_number() << ". Reload each:\n";
    } else if (others["count"].integer() > 0) {
        out << "All other brokers have the same routes and sources.\n";
    }
    for (std::size_t i = 0; i < differing.size(); ++i) {
        out << "  " << printable(differing.at(i).string()) << "\n";
    }
}

void print_report(Terminal& terminal, json::Value report) {
    for (std::size_t i = 0; i < report["warnings"].size(); ++i) {
        terminal.err << "warning: " << printable(report["warnings"].at(i).string()) << "\n";
    }
    if (report["applied"].size() + report["restartRequired"].size() == 0) {
        terminal.out << "No changes.\n";
    }
    print_changes(terminal.out, "Applied:", report["applied"]);
    print_changes(terminal.out, "Needs a restart:", report["restartRequired"]);
    print_other_brokers(terminal.out, report["otherBrokers"]);
}

/// Whether the file promises a protection that the running broker may lack.
bool changes_security(json::Value changes) {
    for (std::size_t i = 0; i < changes.size(); ++i) {
        for (const std::string_view prefix : {"auth.", "sqs.keys", "tls.", "encryption."}) {
            if (changes.at(i)["option"].string().starts_with(prefix)) {
                return true;
            }
        }
    }
    return false;
}

} // namespace

Result<Exit> reload(Session& session) {
    const auto words = session.arguments.expect(0, 0, "");
    auto client = session.client();
    if (const Error* error = first_error(words, client)) {
        return fail(*error);
    }
    const auto response = client->call("POST", "/api/v1/system/reload", {});
    if (!response) {
        return fail(response.error());
    }
    const auto document = json::Document::parse(response->body);
    if (document && response->status == 400) {
        std::istringstream problems{std::string(document->root()["error"].string())};
        for (std::string line; std::getline(problems, line);) {
            session.terminal.err << printable(line) << "\n";
        }
        return fail(Errc::store_failed, "the reload was rejected, and nothing changed");
    }
    if (!document || response->status != 200) {
        return fail(Errc::store_failed, refusal(*response));
    }
    if (session.json()) {
        session.terminal.out << response->body << "\n";
    } else {
        print_report(session.terminal, document->root());
    }
    if (changes_security(document->root()["restartRequired"])) {
        return fail(Errc::store_failed,
                    "the changed security options are not in effect; restart the broker");
    }
    return Exit::ok;
}

} // namespace queen::ctl
