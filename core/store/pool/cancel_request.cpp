#include "store/pool/cancel_request.hpp"

#include "store/pool/pg_errors.hpp"

#include <libpq-fe.h>

#include <array>
#include <future>
#include <memory>
#include <thread>

namespace queen::store {

Result<void> request_cancel(PGconn* connection, std::chrono::milliseconds timeout) {
    std::unique_ptr<PGcancel, decltype(&PQfreeCancel)> key(PQgetCancel(connection), &PQfreeCancel);
    std::packaged_task<Result<void>()> request([key = std::move(key)]() -> Result<void> {
        std::array<char, 256> reason{};
        if (PQcancel(key.get(), reason.data(), static_cast<int>(reason.size())) == 0) {
            return fail(Errc::unavailable, one_line(reason.data()));
        }
        return {};
    });
    auto result = request.get_future();
    // PQcancel has no timeout. The thread shares nothing with the connection, so it can be left
    // behind; the connection's TCP timeouts end it.
    std::thread(std::move(request)).detach();
    if (result.wait_for(timeout) != std::future_status::ready) {
        return fail(Errc::timeout, "no response to the cancel request");
    }
    return result.get();
}

} // namespace queen::store
