#include "app/embedded/cluster_directory.hpp"

#include "app/embedded/data_directory.hpp"
#include "app/embedded/postgres_log.hpp"
#include "base/text/formatted.hpp"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <fstream>

namespace queen::app {
namespace {

bool has_name(uid_t uid) {
    struct passwd entry{};
    struct passwd* found = nullptr;
    std::array<char, 16'384> buffer{};
    return getpwuid_r(uid, &entry, buffer.data(), buffer.size(), &found) == 0 && found != nullptr;
}

/// initdb prints some errors without a severity, so its last line is the fallback.
std::string reason_of(const Finished& initdb) {
    std::string reason = telling_line(initdb.output);
    if (reason.empty()) {
        const std::string text = initdb.output.substr(0, initdb.output.find_last_not_of('\n') + 1);
        reason = "initdb ended with " + describe_status(initdb.status);
        reason += text.empty() ? "" : ": " + text.substr(text.rfind('\n') + 1);
    }
    return reason;
}

} // namespace

Result<void> run_initdb(const std::string& bin, const std::string& directory,
                        const Account& account, bool durable) {
    Command command{.arguments = {bin + "/initdb", "--pgdata=" + directory, "--username=queen",
                                  "--auth=trust", "--encoding=UTF8", "--locale=C",
                                  "--data-checksums"},
                    .account = &account};
    if (!durable) {
        command.arguments.emplace_back("--no-sync");
    }
    // Unlike the server, initdb needs a name for its user, which a container's uid often lacks.
    const bool anonymous = !has_name(account.uid);
    const std::string uid = std::to_string(account.uid);
    const std::string passwd = directory + ".passwd";
    if (anonymous) {
        const auto entry = formatted("queen:x:{}:{}::/:/bin/false\n", uid, account.gid);
        if (auto written = replace_file(passwd, entry, account); !written) {
            return written;
        }
        command.environment = {"LD_PRELOAD=libnss_wrapper.so", "NSS_WRAPPER_PASSWD=" + passwd,
                               "NSS_WRAPPER_GROUP=/dev/null"};
    }
    const auto finished = run(std::move(command));
    unlink(passwd.c_str());
    if (!finished || finished->succeeded()) {
        return finished.transform([](const auto&) {});
    }
    std::string reason = reason_of(*finished);
    if (anonymous && finished->output.contains("libnss_wrapper.so")) {
        reason += "; install libnss-wrapper, or add user " + uid + " to /etc/passwd";
    }
    return fail(Errc::unavailable, reason);
}

Result<bool> include_broker_settings(const std::string& cluster, const Account& account) {
    const std::string path = cluster + "/postgresql.conf";
    std::ifstream file(path);
    std::string text;
    bool has_ours = false, has_local = false;
    for (std::string line; std::getline(file, line);) {
        text += line + "\n";
        line = line.substr(0, line.find('#'));
        line.erase(0, line.find_first_not_of(" \t"));
        if (line.starts_with("include")) {
            has_ours = has_ours || line.contains("'queen.conf'");
            has_local = has_local || line.contains("'local.conf'");
        }
    }
    if (!file.eof()) {
        return fail(system_error("cannot read", path, errno));
    }
    if (has_ours && has_local) {
        return false;
    }
    text += "\n# The broker rewrites queen.conf at startup. Put overrides in local.conf.\n";
    text += has_ours ? "" : "include 'queen.conf'\n";
    text += "include_if_exists 'local.conf'\n";
    return replace_file(path, text, account).transform([] { return true; });
}

void revoke_group_access(const std::string& directory, const Account& account) {
    struct stat info{};
    if (lstat(directory.c_str(), &info) == 0 && S_ISDIR(info.st_mode) &&
        info.st_uid == account.uid && (info.st_mode & S_IWGRP) != 0) {
        chmod(directory.c_str(), 0700); // if this fails, the start reports the wrong permissions
    }
}

} // namespace queen::app
