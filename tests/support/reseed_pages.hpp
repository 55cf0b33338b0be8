#pragma once
#include "broker/candidates/reseed_pages.hpp"

namespace queen::test {

using PageReply = Resume<Result<broker::ReseedPage>>;

/// A page reader whose pages the test provides, at once or later.
inline broker::ReadReseedPage pages_from(std::function<void(broker::ReseedQuery, PageReply)> read) {
    return [read = std::move(read)](broker::ReseedQuery query) {
        return suspend<Result<broker::ReseedPage>>(
            [read, query](PageReply reply) { read(query, std::move(reply)); });
    };
}

} // namespace queen::test
