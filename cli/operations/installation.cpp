#include "cli/operations/installation.hpp"

#include "app/embedded/data_directory.hpp"
#include "app/embedded/socket_folder.hpp"
#include "cli/text_table.hpp"
#include "store/pool/conninfo.hpp"
#include "store/results.hpp"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <iomanip>
#include <sstream>

namespace queen::ctl {
namespace {

constexpr const char* kPackagedConfig = "/etc/queen/queen.yaml";

std::optional<std::string> config_file(const Arguments& arguments) {
    if (arguments.has("config")) {
        return arguments.text("config");
    }
    // An unreadable file must be an error: the defaults would select another database.
    if (!arguments.has("data") && (access(kPackagedConfig, F_OK) == 0 || errno == EACCES)) {
        return kPackagedConfig;
    }
    return std::nullopt;
}

/// Returns the connection string, and sets `started` if it had to start the server.
Result<std::string> reach_embedded(const std::string& data, Embedded mode,
                                   std::unique_ptr<app::EmbeddedPostgres>& started) {
    if (mode != Embedded::take_over) {
        std::error_code error;
        const std::string cluster = std::filesystem::canonical(data, error) / "postgres";
        if (error || access((cluster + "/PG_VERSION").c_str(), R_OK) != 0) {
            return fail(app::system_error("cannot open the embedded database in", data,
                                          error ? error.value() : errno));
        }
        const auto file = app::read_postmaster_file(cluster);
        if (file && !file->socket_folder.empty() && app::is_postmaster_of(file->pid, cluster)) {
            return app::embedded_conninfo(file->socket_folder);
        }
    }
    if (mode == Embedded::attach) {
        return fail(Errc::unavailable, "the embedded database in " + data + " is not running");
    }
    auto server = check_owner(data).and_then([&] {
        return app::EmbeddedPostgres::start(
            {.data_directory = data, .supervise = false, .die_with_parent = true});
    });
    if (!server) {
        return fail(server.error());
    }
    started = std::move(*server);
    return started->conninfo();
}

} // namespace

Result<settings::Settings> broker_settings(Session& session) {
    const Arguments& arguments = session.arguments;
    for (const std::string name : {"url", "tenant"}) {
        if (arguments.has(name)) {
            return fail(Errc::invalid_argument,
                        "--" + name +
                            " does not apply: this command works on a whole database; "
                            "select it with --config, --data or --database");
        }
    }
    std::map<std::string, std::string> overrides;
    for (const char* name : {"data", "database"}) {
        if (arguments.has(name)) {
            overrides[name] = arguments.text(name);
        }
    }
    auto loaded = settings::load(config_file(arguments), session.terminal.environment, overrides);
    if (!loaded) {
        return fail(Errc::invalid_argument, loaded.error().front());
    }
    for (const std::string& warning : loaded->warnings) {
        session.terminal.err << "warning: " << printable(warning) << "\n";
    }
    return std::move(loaded->settings);
}

Result<void> check_owner(const std::filesystem::path& directory) {
    struct stat status{};
    if (stat(directory.c_str(), &status) != 0 || status.st_uid == geteuid()) {
        return {};
    }
    if (status.st_uid == 0 && access(directory.c_str(), W_OK) == 0) {
        return {}; // a container's volume
    }
    const passwd* owner = getpwuid(status.st_uid);
    return fail(Errc::conflict, directory.string() + " belongs to user " +
                                    (owner ? owner->pw_name : std::to_string(status.st_uid)) +
                                    "; run this command as that user");
}

Result<Database> Database::open(const settings::Settings& settings, Embedded mode) {
    Database database;
    const auto url = settings.database.embedded
                         ? reach_embedded(settings.data_directory, mode, database.server)
                         : Result<std::string>(settings.database.url);
    const auto conninfo = url.and_then(store::complete_conninfo);
    if (!conninfo) {
        return fail(conninfo.error());
    }
    database.connection = std::make_unique<store::PgSession>(
        *conninfo + " application_name=queenctl", store::StatementLimits{});
    if (const auto connected = database.connection->connect(); !connected) {
        return fail(connected.error());
    }
    database.conninfo = database.connection->conninfo(); // pg_dump must use the same server
    return database;
}

Result<std::string> Database::text(const store::Statement& query,
                                   const store::Parameters& parameters) const {
    return store::read_result<std::optional<std::string>>(connection->run(query, parameters))
        .transform([](const auto& text) { return text.value_or(""); });
}

std::string rounded_size(std::uintmax_t bytes) {
    constexpr std::array kUnits{"KiB", "MiB", "GiB", "TiB"};
    double value = static_cast<double>(bytes) / 1024;
    std::size_t unit = 0;
    for (; value >= 1024 && unit + 1 < kUnits.size(); ++unit) {
        value /= 1024;
    }
    std::ostringstream text;
    text << std::fixed << std::setprecision(1) << value << ' ' << kUnits[unit];
    return text.str();
}

} // namespace queen::ctl
