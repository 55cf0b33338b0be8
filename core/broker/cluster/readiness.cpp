#include "broker/cluster/readiness.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

const Query<void()> kPing{"ping",
                          "select queen.check_writable_v1()",
                          {.repeat = Repeat::once, .limit = StatementClass::probe}};

} // namespace

Readiness::Readiness(Database& database, Ticker& ticker, const Clock& clock)
    : probe_(ticker, clock, kTimeout,
             [&database](SteadyTime deadline) { return database.run(kPing().until(deadline)); }) {}

} // namespace queen::broker
