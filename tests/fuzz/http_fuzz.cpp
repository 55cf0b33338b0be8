// HTTP request heads and chunked bodies: packet boundaries must not change the requests.
#include "http/server/reader.hpp"
#include "target.hpp"

namespace queen::fuzz {
namespace {

std::vector<std::string> read_requests(std::string_view input, std::size_t packet) {
    using Outcome = http::RequestReader::Outcome;
    const http::Limits limits{.head_bytes = 512, .uri_bytes = 128, .fields = 8, .body_bytes = 256};
    const http::HeadLimits head_limits{limits.head_bytes, limits.uri_bytes, limits.fields};
    http::BodyBudget budget(limits.bodies_in_flight_bytes);
    http::RequestReader reader(limits, head_limits, budget);
    std::vector<std::string> fields;
    auto outcome = Outcome::more;
    for (std::size_t at = 0; at < input.size() && outcome != Outcome::refused; at += packet) {
        for (outcome = reader.feed(input.substr(at, packet)); outcome == Outcome::whole;
             outcome = reader.next()) {
            const auto whole = reader.take();
            const auto& request = whole.request;
            budget.give(whole.charge);
            QUEEN_ASSERT(request.body.size() <= limits.body_bytes, "the body limit holds");
            fields.insert(fields.end(),
                          {request.method, request.path, request.query, request.body});
            for (const auto& [name, value] : request.headers) {
                QUEEN_ASSERT((name + value).find_first_of("\r\n") == std::string::npos,
                             "a header has no line break");
                fields.insert(fields.end(), {name, value});
            }
        }
    }
    fields.emplace_back(outcome == Outcome::refused ? "rejected" : "open");
    reader.abandon();
    QUEEN_ASSERT(budget.used() == 0, "the body budget is returned");
    return fields;
}

} // namespace

std::vector<std::string> examples() {
    return {"GET /a?b=%20 HTTP/1.1\r\nHost: h\r\n\r\n"
            "GET http://h/ HTTP/1.0\r\nConnection: keep-alive, close\r\n\r\n",
            "POST /p HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n{}",
            "GET / HTTP/1.1\r\nHost: h\r\nA: =?UTF-8?Q?a=20b?= =?ISO-8859-1?B?YQ==?=\r\n\r\n",
            "POST /p HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
            "2;a=\"b\"\r\n{}\r\nA\r\n0123456789\r\n0\r\nTrailer: t\r\n\r\n"};
}

void test_input(std::string_view input) {
    QUEEN_ASSERT(read_requests(input, input.size()) == read_requests(input, 1 + input.size() % 7),
                 "packet boundaries do not matter");
}

} // namespace queen::fuzz
