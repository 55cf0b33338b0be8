#include "base/repeat.hpp"

#include "base/await.hpp"

namespace queen {

Task<> repeat_until_stopped(Ticker& ticker, Workers& workers, const Clock& clock, RepeatedJob job,
                            std::stop_token stop) {
    while (!stop.stop_requested()) {
        SteadyTime next;
        try {
            next = co_await job.round();
        } catch (const std::exception& error) {
            job.report(error.what());
            next = clock.now() + job.pause_after_exception;
        }
        co_await sleep_until(ticker, workers, next, stop);
    }
}

} // namespace queen
