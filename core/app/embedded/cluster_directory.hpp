// Creates the directory of the embedded cluster, and prepares one that other tools have changed.
#pragma once
#include "app/embedded/child_process.hpp"

#include <string>

namespace queen::app {

/// Runs initdb in the empty `directory`. It may briefly create the file `directory`.passwd.
/// @param bin the directory of the server's programs
/// @errors unavailable, with initdb's reason
Result<void> run_initdb(const std::string& bin, const std::string& directory,
                        const Account& account, bool durable);

/// Makes postgresql.conf include queen.conf and local.conf. A cluster from pg_upgrade has neither.
/// @return whether the file changed
Result<bool> include_broker_settings(const std::string& cluster, const Account& account);

/// Removes the group's write access, and with it all other access, from a directory of `account`.
/// Kubernetes grants it at every mount of a volume with fsGroup, and PostgreSQL rejects it.
void revoke_group_access(const std::string& directory, const Account& account);

} // namespace queen::app
