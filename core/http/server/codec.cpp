#include "http/server/codec.hpp"

#include "base/clock.hpp"
#include "base/json/json.hpp"

#include <Poco/DateTimeFormat.h>
#include <Poco/DateTimeFormatter.h>
#include <Poco/Exception.h>
#include <Poco/MemoryStream.h>
#include <Poco/Net/HTTPRequest.h>
#include <Poco/Net/HTTPResponse.h>
#include <Poco/Timestamp.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>

namespace queen::http {
namespace {

/// The Date field, made anew once a second.
const std::string& date_field() {
    thread_local std::int64_t second = 0;
    thread_local std::string text;
    const auto now = std::chrono::floor<std::chrono::seconds>(SystemClock::wall());
    if (const std::int64_t wanted = now.time_since_epoch().count();
        wanted != second || text.empty()) {
        second = wanted;
        text = Poco::DateTimeFormatter::format(Poco::Timestamp::fromEpochTime(wanted),
                                               Poco::DateTimeFormat::HTTP_FORMAT);
    }
    return text;
}

bool owned_by_front(std::string_view name) noexcept {
    constexpr std::array<std::string_view, 6> kOwned = {
        "Content-Length", "Content-Type", "Connection", "Date", "Transfer-Encoding", "Keep-Alive"};
    return std::ranges::any_of(kOwned,
                               [&](std::string_view owned) { return same_word(name, owned); });
}

std::string harmless(std::string_view value) {
    std::string text(value);
    std::replace_if(text.begin(), text.end(), [](char byte) { return !text_byte(byte); }, ' ');
    return text;
}

bool usable_name(std::string_view name) noexcept {
    const std::string line = std::string(name) + ":";
    return *split_field(line).problem == '\0';
}

/// The head without the end of each line that is too long for Poco.
std::string shorten_fields(std::string_view bytes, const Head& head) {
    std::string text(bytes.substr(head.begin, head.fields_begin - head.begin));
    for (std::size_t at = head.fields_begin; at < head.end;) {
        const std::size_t length = bytes.find("\r\n", at) - at;
        text.append(bytes.substr(at, std::min(length, Gate::kValueBytes))).append("\r\n");
        at += length + 2;
    }
    return text;
}

/// Checks that Poco reads a head as the gate has.
Result<void> confirm(std::string_view bytes, const Head& head, const Request& request) {
    std::string_view text = bytes.substr(head.begin, head.end - head.begin);
    std::string shortened;
    if (text.size() > Gate::kValueBytes) { // the request still gets the whole values, from `bytes`
        shortened = shorten_fields(bytes, head);
        text = shortened;
    }
    try {
        Poco::MemoryInputStream in(text.data(), std::ssize(text));
        Poco::Net::HTTPRequest parsed;
        parsed.setFieldLimit(0); // the gate counted
        parsed.read(in);
        if (parsed.getMethod() != request.method ||
            parsed.getURI() != bytes.substr(head.target_begin, head.target_bytes) ||
            parsed.size() != request.headers.size()) {
            return fail(Errc::invalid_argument, "the request headers are ambiguous");
        }
        return {};
    } catch (const Poco::Exception& error) {
        return fail(Errc::invalid_argument,
                    "the request headers cannot be parsed: " + error.displayText());
    }
}

} // namespace

Result<Request> parse_head(std::string_view bytes, const Head& head) {
    constexpr std::size_t kUsualFields = 8;
    const std::string_view target = bytes.substr(head.target_begin, head.target_bytes);
    const std::string_view local = target == "*" ? target : origin_form(target).value_or("/");
    const std::size_t mark = std::min(local.find('?'), local.size());
    Request request;
    request.method = bytes.substr(head.begin, head.method_bytes);
    request.path = mark == 0 ? "/" : local.substr(0, mark);
    request.query = local.substr(std::min(mark + 1, local.size()));
    // Fields come from the bytes the gate judged: Poco decodes encoded words in values
    // (`=?UTF-8?Q?=0D=0A?=`), after which a value may hold anything, line ends included.
    request.headers.reserve(kUsualFields);
    for (std::size_t at = head.fields_begin; at < head.end - 2;) {
        const std::size_t end = bytes.find("\r\n", at);
        const Field field = split_field(bytes.substr(at, end - at));
        request.headers.emplace_back(field.name, field.value);
        at = end + 2;
    }
    // Clients repeat their heads, and Poco would take a tenth of the broker's time for them.
    thread_local std::array<std::size_t, 1024> confirmed{};
    const std::size_t hash =
        std::hash<std::string_view>()(bytes.substr(head.begin, head.end - head.begin));
    if (std::size_t& known = confirmed[hash % confirmed.size()]; known != hash) {
        if (auto same = confirm(bytes, head, request); !same) {
            return fail(std::move(same.error()));
        }
        known = hash;
    }
    return request;
}

bool has_body(int status) noexcept {
    return status >= 200 && status != 204 && status != 304;
}

std::string build_head(const Reply& reply, const AnswerForm& form) {
    // HTTPResponse::write() would take an eighth of the network thread's time.
    using Poco::Net::HTTPResponse;
    std::string head;
    head.reserve(256);
    const auto add = [&head](std::string_view name, std::string_view value) {
        head.append("\r\n").append(name).append(": ").append(value);
    };
    head.append("HTTP/1.1 ").append(std::to_string(reply.status)).append(" ");
    head.append(
        HTTPResponse::getReasonForStatus(static_cast<HTTPResponse::HTTPStatus>(reply.status)));
    if (has_body(reply.status)) {
        add("Content-Type", harmless(reply.content_type));
        add("Content-Length", std::to_string(reply.body.size()));
    }
    add("Date", date_field());
    if (form.close || form.say_keep_alive) {
        add("Connection",
            form.close ? HTTPResponse::CONNECTION_CLOSE : HTTPResponse::CONNECTION_KEEP_ALIVE);
    }
    for (const auto& [name, value] : reply.headers) {
        if (!owned_by_front(name) && usable_name(name)) {
            add(name, harmless(value));
        }
    }
    head.append("\r\n\r\n");
    return head;
}

std::string_view refusal_code(int status) noexcept {
    switch (status) {
    case 408:
        return "request_timeout";
    case 413:
        return "too_large";
    case 414:
        return "uri_too_long";
    case 417:
        return "expectation_failed";
    case 431:
        return "head_too_large";
    case 503:
        return "overloaded";
    case 505:
        return "http_version";
    default:
        return status < 500 ? "bad_request" : "internal";
    }
}

Reply plain_reply(int status, std::string_view text, std::string_view code) {
    Reply reply;
    reply.status = status;
    json::Writer writer(reply.body);
    writer.begin_object().key("error").string(text);
    writer.key("code").string(code.empty() ? refusal_code(status) : code).end_object();
    return reply;
}

Reply refusal_reply(const Refusal& refusal) {
    Reply reply = plain_reply(refusal.status, refusal.text, refusal.code);
    if (refusal.retry_later) {
        reply.headers.emplace_back("Retry-After", "1");
    }
    reply.close = true;
    return reply;
}

} // namespace queen::http
