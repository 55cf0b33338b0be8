#include "auth/authenticator.hpp"
#include "auth/tls_context.hpp"
#include "base/ticker.hpp"
#include "pluginhost/plugin_check.hpp"
#include "queenctl/command.hpp"
#include "queenctl/text_table.hpp"
#include "settings/document.hpp"
#include "settings/settings.hpp"

#include <array>
#include <ostream>

namespace queen::ctl {
namespace {

constexpr std::array kCheckFlags{
    Flag{"other-host", "", "The file is for another machine: only warn about missing plugins."},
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

/// Validates the configured keys as startup does, without downloading a key set.
Result<void> check_keys(settings::AuthSettings keys) {
    if (!keys.enabled || keys.public_key.empty()) {
        return {};
    }
    if (!keys.jwks_url.empty()) {
        keys.jwks_url.clear();
        keys.algorithm = "auto"; // the key set may hold the key for the configured algorithm
    }
    const auto& clock = SystemClock::instance();
    TickerThread ticker(clock);
    return auth::make_verifier(keys, {ticker, clock, {}}).map([](const auto&) {});
}

} // namespace

constinit const std::span<const Flag> kConfigCheckFlags = kCheckFlags;

Result<Exit> config_check(Session& session) {
    if (auto words = session.arguments.expect(1, 1, "FILE"); !words) {
        return fail(words.error());
    }
    // HOME stands in so that `data: auto` resolves; nothing else of the environment matters here.
    const auto loaded = settings::load(file_of(session.arguments), {{"HOME", "/"}}, {});
    if (!loaded) {
        return print_problems(session, loaded.error());
    }
    print_warnings(session, loaded->warnings);
    using pluginhost::MissingLibrary;
    const bool other_host = session.arguments.has("other-host");
    auto [problems, warnings] = pluginhost::check_configuration(
        *loaded, {}, other_host ? MissingLibrary::warning : MissingLibrary::error);
    print_warnings(session, warnings);
    if (problems.empty() && !other_host) {
        problems = pluginhost::try_plugins(*loaded);
    }
    if (const auto keys = check_keys(loaded->settings.auth); !keys) {
        problems.push_back(session.arguments.words()[0] + ": " + keys.error().message);
    }
    if (const auto tls = auth::make_server_tls(loaded->settings.tls)) {
        print_warnings(session, tls->warnings);
    } else {
        problems.push_back(session.arguments.words()[0] + ": " + tls.error().message);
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
