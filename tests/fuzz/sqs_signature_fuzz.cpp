// SigV4: no request verifies without the secret. The input is a line for each part of a request.
#include "base/text/text.hpp"
#include "sqs/protocol/signature.hpp"
#include "target.hpp"

#include <algorithm>

namespace queen::fuzz {

std::vector<std::string> examples() {
    return {
        "/\n\n20260102T030405Z\nAWS4-HMAC-SHA256 Credential=k/20260102/r/sqs/aws4_request, "
        "SignedHeaders=host;x-amz-date, Signature=00\nAction=ListQueues",
        "/1/q\nX-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=k/20260102/r/sqs/aws4_request&"
        "X-Amz-Date=20260102T030405Z&X-Amz-Expires=9&X-Amz-SignedHeaders=host&X-Amz-Signature=0"};
}

void test_input(std::string_view input) {
    const auto line = [&input] {
        std::string text(input.substr(0, input.find('\n')));
        input.remove_prefix(std::min(text.size() + 1, input.size()));
        return text;
    };
    const http::Request request{"POST",
                                line(),
                                line(),
                                {{"Host", "h"}, {"X-Amz-Date", line()}, {"Authorization", line()}},
                                line()};
    if (const auto signature = sqs::read_signature(request)) {
        const WallTime now = parse_time("2026-01-02T03:04:05Z").value_or(WallTime{});
        QUEEN_ASSERT(!sqs::verify_signature(request, *signature, "secret", now),
                     "it cannot be guessed");
    }
}

} // namespace queen::fuzz
