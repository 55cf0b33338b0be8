#include "broker/peers/readiness.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

const Query<void()> kPing{"ping",
                          "select queen.check_writable_v1()",
                          {.repeat = Repeat::once, .limit = StatementClass::probe}};

/// The wait for a connection ends together with the probe, and must not change its error.
Task<Result<void>> ping(Database& database, const Clock& clock, SteadyTime deadline) {
    auto result = co_await database.run(kPing().until(deadline));
    if (!result && clock.now() >= deadline) {
        result.error().code = Errc::timeout;
    }
    co_return result;
}

} // namespace

Readiness::Readiness(Database& database, Ticker& ticker, const Clock& clock)
    : probe_(ticker, clock, kTimeout, std::bind_front(ping, std::ref(database), std::cref(clock))) {
}

} // namespace queen::broker
