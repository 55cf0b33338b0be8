#include "app/embedded/server_package.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

namespace queen::app {

namespace {

/// Majors whose server (not only the client) is installed, ascending.
std::vector<int> installed(const std::string& root) {
    std::vector<int> majors;
    std::error_code ignored; // a root that cannot be listed offers nothing
    for (const auto& entry : std::filesystem::directory_iterator(root, ignored)) {
        const auto number = parse_int(entry.path().filename().string());
        const std::string bin = entry.path().string() + "/bin/";
        if (number && *number > 0 && *number < 1'000 &&
            access((bin + "postgres").c_str(), X_OK) == 0 &&
            access((bin + "initdb").c_str(), X_OK) == 0) {
            majors.push_back(static_cast<int>(*number));
        }
    }
    std::ranges::sort(majors);
    return majors;
}

std::string package(int major) {
    return "postgresql-" + std::to_string(major);
}

} // namespace

Result<ServerPackage> find_server(const std::string& root, std::optional<int> major_of_data) {
    const std::vector<int> majors = installed(root);
    if (majors.empty()) {
        return fail(Errc::unavailable, "no PostgreSQL server found in " + root +
                                           ": install the package " +
                                           package(major_of_data.value_or(kOldestPostgres)) +
                                           ", or set database.url to an existing server");
    }
    const int newest = majors.back();
    if (newest < kOldestPostgres) {
        return fail(Errc::unavailable,
                    formatted("PostgreSQL {} in {} is too old: version {} or newer is needed, "
                              "install the package {}",
                              newest, root, kOldestPostgres, package(kOldestPostgres)));
    }
    const int wanted = major_of_data.value_or(newest);
    if (!std::ranges::contains(majors, wanted)) {
        return fail(Errc::unavailable,
                    formatted("the data was written by PostgreSQL {}, and {} has {}: install the "
                              "package {}, or move the data over with pg_upgrade",
                              wanted, root, newest, package(wanted)));
    }
    if (wanted < kOldestPostgres) {
        return fail(Errc::unavailable,
                    formatted("the data was written by PostgreSQL {}, which is too old: move it to "
                              "version {} or newer with pg_upgrade",
                              wanted, kOldestPostgres));
    }
    return ServerPackage{wanted, formatted("{}/{}/bin", root, wanted)};
}

} // namespace queen::app
