#include "settings/secrets.hpp"

#include "base/text/text_input.hpp"
#include "settings/values.hpp"

#include <filesystem>

namespace queen::settings {

Result<std::string> read_secret_file(std::string_view reference, const std::string& folder) {
    constexpr std::size_t kMaxBytes = 64 << 10;
    const auto name = reference.substr(std::string_view("file:").size());
    if (name.empty()) {
        return fail(Errc::invalid_argument, "file: names no file");
    }
    const std::string path = std::filesystem::path(folder) / name;
    if (std::error_code ignored; !std::filesystem::is_regular_file(path, ignored)) {
        return fail(Errc::invalid_argument, shown(path) + " is not a readable file");
    }
    auto secret = read_input(path, kMaxBytes).and_then(decode_secret);
    if (!secret) {
        return fail(Errc::invalid_argument, shown(path) + " " + secret.error().message);
    }
    secret->erase(secret->find_last_not_of(" \t\r\n") + 1);
    if (secret->empty()) {
        return fail(Errc::invalid_argument, shown(path) + " is empty");
    }
    return secret;
}

Result<void> check_uri_password(std::string_view connection) {
    constexpr auto kNotFound = std::string_view::npos;
    if (!connection.starts_with("postgresql://") && !connection.starts_with("postgres://")) {
        return {};
    }
    auto rest = connection.substr(connection.find("//") + 2);
    if (rest.find('@') < rest.find('/')) { // how libpq finds the end of the credentials
        rest.remove_prefix(rest.find('@') + 1);
    }
    if (rest.find('@') == kNotFound) {
        return {};
    }
    // Another @ is valid in a database name, in a parameter and before an abstract socket name.
    const auto location = rest.substr(0, rest.find('?'));
    const auto hosts = location.substr(0, location.find('/'));
    const auto colon = hosts.find_last_of(":],");
    const bool bad_port = colon != kNotFound && hosts[colon] == ':' &&
                          hosts.find_first_not_of("0123456789", colon + 1) != kNotFound;
    const auto at = location.find('@', 1);
    if (bad_port || at < hosts.size() || location.find_first_of("/:", at) != kNotFound) {
        return fail(Errc::invalid_argument, "the user name or password contains a reserved "
                                            "character; percent-encode it (/ as %2F, @ as %40)");
    }
    return {};
}

} // namespace queen::settings
