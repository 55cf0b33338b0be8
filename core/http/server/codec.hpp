// http/server/codec.hpp - heads in and out, by Poco over memory: 2 µs a request and its answer.
// The only file of the front that knows Poco's HTTP classes. They never meet a socket, so their
// session's habits (blocking reads, closing the descriptor while unwinding) cannot matter.
#pragma once
#include "base/result.hpp"
#include "http/server/gate.hpp"
#include "http/server/message.hpp"

#include <cstddef>
#include <string>
#include <string_view>

namespace queen::http {

/// Parses a request head that the gate has accepted. `bytes` starts where the gate's scan started.
/// The fields keep their order, and their names and values are as sent.
/// @errors invalid_argument if the parser and the gate disagree on the method, the target or the
/// number of fields; failing the request is safer than serving one that may have been smuggled
Result<Request> parse_head(std::string_view bytes, const Head& head);

/// How an answer goes out, beyond what the route said.
struct AnswerForm {
    bool to_head = false;        ///< the request was HEAD: the head of the GET, no body
    bool close = false;          ///< the connection ends after it
    bool say_keep_alive = false; ///< an HTTP/1.0 client that asked to stay
};

/// Builds the status line and fields of a response, up to the empty line. A 204 or 304 has no
/// Content-Length or Content-Type. Every other response states the exact length of its body. A
/// route cannot break the framing: the fields that the HTTP server owns (Content-Length,
/// Connection, Date, Transfer-Encoding) are dropped from the route's fields, and control bytes in
/// the values become spaces.
std::string build_head(const Reply& reply, const AnswerForm& form);

/// True when an answer of this status has a body.
bool has_body(int status) noexcept;

/// The stable word of a status that the front gives by itself: `too_large` for 413.
std::string_view refusal_code(int status) noexcept;

/// `{"error","code"}`; an empty code is the one of the status.
Reply plain_reply(int status, std::string_view text, std::string_view code = {});

/// The answer to a refused request; it closes the connection.
Reply refusal_reply(const Refusal& refusal);

} // namespace queen::http
