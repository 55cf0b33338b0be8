#pragma once
#include "store/pool/executor.hpp"

namespace queen::store::test {

/// Like Executor::submit(), for a call that returns a number instead of rows.
inline void submit_int(Executor& executor, Flow flow, SteadyTime deadline,
                       std::function<Result<int>(Session&)> call,
                       std::function<void(Result<int>)> done, Repeat repeat = Repeat::never) {
    const auto value = std::make_shared<int>();
    executor.submit(
        std::move(flow), deadline,
        [value, call = std::move(call)](Session& session) {
            return call(session).transform([&value](int number) {
                *value = number;
                return Rows{};
            });
        },
        [value, done = std::move(done)](const Result<Rows>& rows) {
            done(rows ? Result<int>(*value) : fail(rows.error()));
        },
        repeat);
}

} // namespace queen::store::test
