#include "sql/property_session.hpp"

#include "sql/sql_fixture.hpp"
#include "support/postgres.hpp"
#include "support/sql_files.hpp"

#include <cstdlib>
#include <stdexcept>

namespace queen::test {
namespace {

void break_functions(SqlSession& session, const Break& broken) {
    const SqlRows functions =
        session.query("select pg_get_functiondef(oid) from pg_proc where pronamespace = "
                      "'queen'::regnamespace and strpos(prosrc, $1) > 0",
                      {broken.from});
    for (std::size_t i = 0; i < functions.size(); ++i) {
        std::string text = functions.get(i, 0);
        session.script(text.replace(text.find(broken.from), broken.from.size(), broken.to));
    }
}

} // namespace

SqlSession property_session(const Breaks& breaks, const std::string& origin,
                            const std::string& unit) {
    SqlSession session(
        TestPostgres::shared().conninfo(TestPostgres::shared().create_installed_database()));
    install_short_calls(session);
    for (const auto& [name, broken] : breaks) {
        if (!session.yes("select exists (select from pg_proc where strpos(prosrc, $1) > 0)",
                         {broken.from})) {
            throw std::runtime_error("the broken copy has to follow the code: " + broken.from);
        }
    }
    if (const char* broken = std::getenv("QUEEN_BREAK"); broken != nullptr) {
        break_functions(session, breaks.at(broken));
    }
    session.script("CREATE OR REPLACE FUNCTION queen._clock() RETURNS timestamptz LANGUAGE sql "
                   "VOLATILE AS $$ SELECT timestamptz '" +
                   origin + "' + current_setting('test.now')::bigint * interval '" + unit +
                   "' $$; SELECT set_config('test.now', '0', false)");
    return session;
}

} // namespace queen::test
