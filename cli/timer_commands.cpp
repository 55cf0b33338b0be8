// Messages that wait for their time.
#include "base/text/base64.hpp"
#include "base/text/text.hpp"
#include "base/text/text_input.hpp"
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/text_table.hpp"
#include "model/uuid7.hpp"
#include "settings/values.hpp"

#include <array>
#include <ostream>

namespace queen::ctl {
namespace {

constexpr std::array kSchedule{
    Flag{"in", "TIME", "Delay before delivery, such as 5m."},
    Flag{"at", "DATE", "Time of delivery, such as 2030-01-31T09:00:00Z."},
    Flag{"every", "TIME", "Repeat with this period, such as 1h."},
    Flag{"cron", "EXPRESSION", "Repeat by a cron expression, such as '0 9 * * mon-fri'."},
    Flag{"timezone", "ZONE", "Time zone of --cron, such as Europe/Rome (default: UTC)."},
    Flag{"file", "FILE", "Read the message from FILE, or from standard input if FILE is -."},
    Flag{"partition", "NAME", "Partition of the message (default: set by the broker)."},
    Flag{"txn", "ID", "Transaction id of the message (default: generated)."},
    Flag{"headers", "JSON", "Headers of the message, as a JSON object."},
    Flag{"raw", "", "Send the message as a string, even if it is valid JSON."},
};
constexpr std::array kCancel{
    Flag{"txn", "ID", "Transaction id to echo if the timer does not exist."},
};
constexpr std::array kTimerListFlags{
    Flag{"limit", "N", "Page size, 1 to 1000 (default: 100)."},
    Flag{"after", "KEY", "List the timers after this key."},
};

std::string timers_path(const std::string& queue) {
    return "/api/v1/timers" + segment(queue);
}

/// The message as it was given: a word, a file, or standard input. One line break at its end goes.
Result<std::string> read_message(Session& session) {
    const auto& words = session.arguments.words();
    std::string file = session.arguments.text("file");
    if (session.arguments.has("file") == (words.size() > 2)) {
        return fail(Errc::invalid_argument,
                    "specify the message either as an argument or with --file");
    }
    if (words.size() > 2 && words[2] != "-") {
        return words[2];
    }
    constexpr std::size_t kMaxBytes = 1 << 30; // no broker accepts a larger body
    const bool piped = words.size() > 2 || file == "-";
    auto text = (piped ? read_input(session.terminal.in, kMaxBytes) : read_input(file, kMaxBytes))
                    .and_then(decode_text);
    if (!text) {
        return fail(Errc::invalid_argument,
                    (piped ? "the input" : "--file " + settings::shown(file)) + " " +
                        text.error().message);
    }
    if (text->ends_with('\n')) {
        text->pop_back();
    }
    return text;
}

/// As `push` has it: JSON is the payload byte for byte, anything else becomes a string.
Result<std::string> payload_of(Session& session) {
    auto text = read_message(session);
    if (!text) {
        return fail(text.error());
    }
    if (!session.arguments.has("raw") && is_json(*text)) {
        return text;
    }
    if (!valid_utf8(*text)) {
        return fail(Errc::invalid_argument, "the message is not UTF-8");
    }
    return json::quoted(*text);
}

/// What became of a timer, as a sentence; what did not happen is a failure.
Result<Exit> print_timer_result(Session& session, json::Value result) {
    if (!session.json()) {
        const std::string at = to_plain(result["deliverAt"]);
        session.terminal.out << printable(to_plain(result["status"]))
                             << (at.empty() ? ""
                                            : " for " + printable(at) + ", message " +
                                                  printable(to_plain(result["messageId"])))
                             << "\n";
    }
    return result["ok"].boolean() == true ? Exit::ok : Exit::failed;
}

/// The message for a person: JSON when it can be shown, else what keeps it.
std::string shown_payload(json::Value timer) {
    if (timer["encrypted"].boolean() == true) {
        return "(encrypted)";
    }
    if (timer["payloadZstd"].boolean() == true) {
        return "(compressed: zstd)";
    }
    const auto bytes = from_base64(timer["payload"].string());
    return bytes ? printable(*bytes) : "(unreadable)";
}

} // namespace

std::string recurrence_of(json::Value timer) {
    if (const auto every = timer["everyMs"].integer()) {
        return "every " + settings::format_duration(std::chrono::milliseconds(*every));
    }
    const std::string cron(timer["cron"].string());
    return cron.empty() ? cron : printable(cron + " " + std::string(timer["timezone"].string()));
}

constinit const std::span<const Flag> kScheduleFlags = kSchedule;
constinit const std::span<const Flag> kCancelFlags = kCancel;
constinit const std::span<const Flag> kTimersFlags = kTimerListFlags;

Result<Exit> timers_schedule(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(2, 3, "QUEUE, KEY and the message");
    const auto in = arguments.duration("in");
    const auto every = arguments.duration("every");
    const auto headers = arguments.json_object("headers");
    if (const Error* error = first_error(words, in, every, headers)) {
        return fail(*error);
    }
    if (!*in && !*every && !arguments.has("at") && !arguments.has("cron")) {
        return fail(Errc::invalid_argument,
                    "specify when the timer is due with --in, --at, --every or --cron");
    }
    auto payload = payload_of(session);
    if (!payload) {
        return fail(payload.error());
    }
    std::string txn = arguments.text("txn");
    if (txn.empty()) {
        txn = to_string(Uuid7().next());
    }
    std::string body;
    json::Writer out(body);
    out.begin_array().begin_object().key("op").string("schedule");
    out.key("queue").string(arguments.words()[0]).key("timerKey").string(arguments.words()[1]);
    for (const char* name : {"partition", "at", "cron", "timezone"}) {
        if (arguments.has(name)) {
            out.key(name).string(arguments.text(name));
        }
    }
    if (const auto& delay = *in) {
        out.key("delayMs").number(std::chrono::duration<double, std::milli>(*delay).count());
    }
    if (const auto& period = *every) {
        out.key("everyMs").integer(std::chrono::ceil<std::chrono::milliseconds>(*period).count());
    }
    if (!headers->empty()) {
        out.key("headers").raw(*headers);
    }
    out.key("txn").string(txn).key("payload").string(to_base64(*payload));
    out.end_object().end_array();
    const auto reply = ask(session, "POST", "/api/v1/timers", {}, body);
    if (!reply) {
        return fail(reply.error());
    }
    return print_timer_result(session, reply->document.root()["results"].at(0));
}

Result<Exit> timers_cancel(Session& session) {
    if (auto words = session.arguments.expect(2, 2, "QUEUE and KEY"); !words) {
        return fail(words.error());
    }
    const auto& words = session.arguments.words();
    Query query;
    if (session.arguments.has("txn")) {
        query.emplace_back("txn", session.arguments.text("txn"));
    }
    const auto reply = ask(session, "DELETE", timers_path(words[0]) + segment(words[1]), query);
    if (!reply) {
        return fail(reply.error());
    }
    const json::Value result = reply->document.root();
    if (words[1].starts_with("schedule:") && result["ok"].boolean() == true) {
        session.terminal.err << "warning: a worker that declares this schedule sets it again. To "
                                "stop it, use `queenctl schedules pause` instead.\n";
    }
    return print_timer_result(session, result);
}

Result<Exit> timers_get(Session& session) {
    if (auto words = session.arguments.expect(2, 2, "QUEUE and KEY"); !words) {
        return fail(words.error());
    }
    const auto& words = session.arguments.words();
    const auto reply = ask(session, "GET", timers_path(words[0]) + segment(words[1]));
    if (!reply) {
        return fail(reply.error());
    }
    const json::Value root = reply->document.root();
    const bool found = root["found"].boolean() == true;
    if (!session.json() && !found) {
        session.terminal.out << "no pending timer has that key\n";
    } else if (!session.json()) {
        TextTable table({{"TIMER"}, {""}});
        for (const auto& [name, member] : {std::pair{"key", "timerKey"},
                                           {"partition", "partition"},
                                           {"for", "deliverAt"},
                                           {"transaction", "txn"},
                                           {"message", "messageId"},
                                           {"set by", "producerSub"},
                                           {"attempts", "attempts"},
                                           {"last error", "lastError"},
                                           {"being fired", "claimed"},
                                           {"set", "updatedAt"}}) {
            table.add({name, printable(to_plain(root[member]))});
        }
        if (const std::string recurrence = recurrence_of(root); !recurrence.empty()) {
            table.add({"repeats", recurrence});
        }
        if (root["headers"].is(json::Kind::object)) {
            table.add({"headers", to_json(root["headers"])});
        }
        table.add({"payload", shown_payload(root)});
        table.print(session.terminal.out);
    }
    return found ? Exit::ok : Exit::failed;
}

Result<Exit> timers_list(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(1, 1, "QUEUE");
    const auto limit = arguments.whole("limit", 100, 1, 1'000);
    if (const Error* error = first_error(words, limit)) {
        return fail(*error);
    }
    Query query{{"limit", std::to_string(*limit)}};
    if (arguments.has("after")) {
        query.emplace_back("after", arguments.text("after"));
    }
    const auto reply = ask(session, "GET", timers_path(arguments.words()[0]), query);
    if (!reply) {
        return fail(reply.error());
    }
    if (session.json()) {
        return Exit::ok;
    }
    const json::Value rows = reply->document.root()["rows"];
    TextTable table(
        {{"KEY"}, {"FOR"}, {"PARTITION"}, {"TRANSACTION"}, {"ATTEMPTS", true}, {"REPEATS"}});
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const json::Value row = rows.at(i);
        table.add({to_plain(row["timerKey"]), to_plain(row["deliverAt"]),
                   to_plain(row["partition"]), to_plain(row["txn"]), to_plain(row["attempts"]),
                   recurrence_of(row)});
    }
    table.print(session.terminal.out);
    const json::Value next = reply->document.root()["nextAfter"];
    if (next.is(json::Kind::string)) {
        session.terminal.out << "more with --after " << shell_word(next.string()) << "\n";
    }
    return Exit::ok;
}

Result<Exit> timers_count(Session& session) {
    if (auto words = session.arguments.expect(2, 2, "QUEUE and PREFIX"); !words) {
        return fail(words.error());
    }
    const auto& words = session.arguments.words();
    const auto reply =
        ask(session, "GET", timers_path(words[0]), {{"mode", "count"}, {"prefix", words[1]}});
    if (!reply) {
        return fail(reply.error());
    }
    if (!session.json()) {
        session.terminal.out << printable(to_plain(reply->document.root()["count"])) << "\n";
    }
    return Exit::ok;
}

Result<Exit> timers_switch(Session& session) {
    if (auto words = session.arguments.expect(0, 2, "schedule|fire, on|off"); !words) {
        return fail(words.error());
    }
    const auto& words = session.arguments.words();
    constexpr const char* kRoute = "/api/v1/system/kv-timers";
    std::string body;
    if (!words.empty()) {
        if (words.size() != 2 || (words[0] != "schedule" && words[0] != "fire") ||
            (words[1] != "on" && words[1] != "off")) {
            return fail(Errc::invalid_argument,
                        "expected no arguments, or schedule|fire followed by on|off");
        }
        json::Writer(body)
            .begin_object()
            .key(words[0] == "fire" ? "timersFire" : "timersSchedule")
            .boolean(words[1] == "on")
            .end_object();
    }
    const auto reply = ask(session, words.empty() ? "GET" : "POST", kRoute, {}, body);
    if (!reply) {
        return fail(reply.error());
    }
    if (!session.json()) {
        const json::Value root = reply->document.root();
        TextTable table({{"TIMERS"}, {""}});
        table.add({"schedule", on_or_off(root["timersScheduleEnabled"])});
        table.add({"fire", on_or_off(root["timersFireEnabled"])});
        table.print(session.terminal.out);
    }
    return Exit::ok;
}

} // namespace queen::ctl
