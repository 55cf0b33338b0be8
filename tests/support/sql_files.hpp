#pragma once
#include "harness/sql_session.hpp"
#include "store/schema/install_plan.hpp"

#include <vector>

namespace queen::test {

/// The steps that a starting broker would run on this database.
std::vector<store::InstallStep> pending_steps(SqlSession& session);

/// Creates or upgrades the schema. Always installs the functions, so it undoes a test's changes to
/// them.
void install_schema(SqlSession& session);

} // namespace queen::test
