#include "app/config_check.hpp"

#include "app/embedded/data_directory.hpp"
#include "app/embedded/embedded_postgres.hpp"
#include "auth/authenticator.hpp"
#include "auth/tls_context.hpp"
#include "spool/files.hpp"

#include <unistd.h>

#include <filesystem>

namespace queen::app {
namespace {

namespace fs = std::filesystem;
using pluginhost::Findings;

bool passes(const Result<void>& result, std::vector<std::string>& messages) {
    if (!result) {
        messages.push_back(result.error().message);
    }
    return result.has_value();
}

/// The path itself, or the ancestor in which startup would create it.
fs::path nearest_existing(fs::path path) {
    for (std::error_code ignored; !fs::exists(path, ignored) && path.has_relative_path();) {
        path = path.parent_path();
    }
    return path.empty() ? "." : path;
}

Result<void> check_directory(const std::string& option, const fs::path& path, CheckTarget target) {
    const auto existing = nearest_existing(path).string();
    if (std::error_code ignored; !fs::is_directory(existing, ignored)) {
        return fail(Errc::invalid_argument, option + ": " + existing + " is not a directory");
    }
    if (target == CheckTarget::this_process && access(existing.c_str(), W_OK | X_OK) != 0) {
        return fail(system_error(option + ": cannot write to", existing, errno));
    }
    return {};
}

/// The broker's environment may name another database or key, so without it these are warnings.
std::vector<std::string>& depending_on_environment(Findings& found, CheckTarget target) {
    return target == CheckTarget::this_process ? found.problems : found.warnings;
}

void check_embedded_database(const std::string& data, CheckTarget target, Findings& found) {
    if (!passes(check_directory("data", data, target), found.problems)) {
        return;
    }
    passes(EmbeddedPostgres::check({.data_directory = data}),
           depending_on_environment(found, target));
    if (std::error_code ignored; target == CheckTarget::this_process) {
        passes(database_account().and_then([&](const Account& account) {
            return check_reachable(fs::canonical(nearest_existing(data), ignored), account);
        }),
               found.problems);
    }
}

void check_spool(const settings::Settings& settings, CheckTarget target, Findings& found) {
    const auto& directory = settings.spool.directory;
    std::error_code ignored;
    const bool opened_at_startup = settings.spool.on_outage || fs::exists(directory, ignored);
    if (opened_at_startup &&
        passes(check_directory("spool.directory", directory, target), found.problems)) {
        const auto cipher =
            Cipher::from_hex(settings.encryption.key, settings.encryption.decryption_keys);
        passes(spool::check_key(directory, cipher ? &*cipher : nullptr),
               depending_on_environment(found, target));
    }
}

} // namespace

Findings check_startup(const settings::Loaded& loaded, const settings::Environment& environment,
                       CheckTarget target) {
    using pluginhost::MissingLibrary;
    const auto& settings = loaded.settings;
    const bool local = target != CheckTarget::other_host;
    auto found = pluginhost::check_configuration(
        loaded, environment, local ? MissingLibrary::error : MissingLibrary::warning);
    if (settings.auth.enabled) {
        passes(auth::check_keys(settings.auth), found.problems);
    }
    if (const auto tls = auth::make_server_tls(settings.tls)) {
        std::ranges::copy(tls->warnings, std::back_inserter(found.warnings));
    } else {
        found.problems.push_back(tls.error().message);
    }
    if (!local || target == CheckTarget::open_storage) {
        return found;
    }
    if (settings.database.embedded) {
        check_embedded_database(settings.data_directory, target, found);
    }
    check_spool(settings, target, found);
    return found;
}

} // namespace queen::app
