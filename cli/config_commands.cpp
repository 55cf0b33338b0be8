#include "app/config_check.hpp"
#include "cli/command.hpp"
#include "cli/text_table.hpp"
#include "settings/document.hpp"
#include "settings/settings.hpp"

#include <array>
#include <ostream>

namespace queen::ctl {
namespace {

constexpr std::array kCheckFlags{
    Flag{"environment", "", "Check as the broker's user: apply variables, test permissions."},
    Flag{"other-host", "",
         "For another machine: allow missing plugins, run none, skip directories."},
};

std::optional<std::string> file_of(const Arguments& arguments) {
    return arguments.words().empty() ? std::nullopt : std::optional(arguments.words()[0]);
}

/// Problems go where errors go, one a line.
Exit print_problems(Session& session, const settings::Problems& problems) {
    for (const std::string& problem : problems) {
        session.terminal.err << printable(problem) << "\n";
    }
    return Exit::failed;
}

void print_warnings(Session& session, const std::vector<std::string>& warnings) {
    for (const std::string& warning : warnings) {
        session.terminal.err << "warning: " << printable(warning) << "\n";
    }
}

/// Only the variables that `data: auto` needs.
settings::Environment home_only(settings::Environment environment) {
    std::erase_if(environment, [](const auto& variable) {
        return variable.first != "HOME" && variable.first != "XDG_DATA_HOME";
    });
    environment.try_emplace("HOME", "/");
    return environment;
}

} // namespace

constinit const std::span<const Flag> kConfigCheckFlags = kCheckFlags;

Result<Exit> config_check(Session& session) {
    if (auto words = session.arguments.expect(1, 1, "FILE"); !words) {
        return fail(words.error());
    }
    using app::CheckTarget;
    const bool as_broker = session.arguments.has("environment");
    const auto target = session.arguments.has("other-host") ? CheckTarget::other_host
                        : as_broker                         ? CheckTarget::this_process
                                                            : CheckTarget::this_host;
    const auto environment =
        as_broker ? session.terminal.environment : home_only(session.terminal.environment);
    const auto loaded = settings::load(file_of(session.arguments), environment, {});
    if (!loaded) {
        return print_problems(session, loaded.error());
    }
    print_warnings(session, loaded->warnings);
    auto [problems, warnings] = app::check_startup(*loaded, environment, target);
    print_warnings(session, warnings);
    if (problems.empty() && target != CheckTarget::other_host) {
        problems = pluginhost::try_plugins(loaded->settings.plugins, *loaded, environment);
    }
    if (!problems.empty()) {
        return print_problems(session, problems);
    }
    session.terminal.out << printable(session.arguments.words()[0]) << ": no errors\n";
    return Exit::ok;
}

Result<Exit> config_show(Session& session) {
    if (auto words = session.arguments.expect(0, 1, ""); !words) {
        return fail(words.error());
    }
    const auto loaded =
        settings::load(file_of(session.arguments), session.terminal.environment, {});
    if (!loaded) {
        return print_problems(session, loaded.error());
    }
    print_warnings(session, loaded->warnings);
    std::ostream& out = session.terminal.out;
    if (session.json()) {
        std::string text;
        json::Writer writer(text);
        writer.begin_array();
        for (const settings::Effective& entry : loaded->effective) {
            writer.begin_object().key("option").string(entry.name);
            writer.key("value").string(entry.value).key("source").string(entry.source).end_object();
        }
        writer.end_array();
        out << text << "\n";
        return Exit::ok;
    }
    TextTable table({{"OPTION"}, {"VALUE"}, {"FROM"}});
    for (const settings::Effective& entry : loaded->effective) {
        table.add({entry.name, entry.value, entry.source});
    }
    table.print(out);
    return Exit::ok;
}

Result<Exit> config_schema(Session& session) {
    if (auto words = session.arguments.expect(0, 0, ""); !words) {
        return fail(words.error());
    }
    session.terminal.out << settings::json_schema() << "\n";
    return Exit::ok;
}

Result<Exit> config_default(Session& session) {
    if (auto words = session.arguments.expect(0, 0, ""); !words) {
        return fail(words.error());
    }
    session.terminal.out << settings::default_document();
    return Exit::ok;
}

} // namespace queen::ctl
