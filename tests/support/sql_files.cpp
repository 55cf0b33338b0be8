#include "support/sql_files.hpp"

#include "store/schema/installer.hpp"

namespace queen::test {

std::vector<store::InstallStep> pending_steps(SqlSession& session) {
    store::Installed installed;
    if (session.yes("select to_regclass('queen.migrations') is not null")) {
        const SqlRows steps = session.query("select name || ' ' || step from queen.migrations");
        for (std::size_t i = 0; i < steps.size(); ++i) {
            installed.steps.insert(steps.get(i, 0));
        }
    }
    return store::plan_installation(store::embedded_sql(), store::kSchemaVersion, installed);
}

void install_schema(SqlSession& session) {
    session.script("create schema if not exists queen");
    for (const store::InstallStep& step : pending_steps(session)) {
        session.script(step.sql);
    }
}

} // namespace queen::test
