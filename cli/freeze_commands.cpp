// Freezing a tenant for a move.
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/progress_line.hpp"
#include "cli/text_table.hpp"

#include <array>

namespace queen::ctl {
namespace {

using namespace std::chrono_literals;

constexpr const char* kFreezePath = "/api/v1/resources/tenant/freeze";
constexpr std::array kFreezeOptions{
    Flag{"wait", "TIME", "How long running jobs and open transactions may take (default: 5m)."}};

std::string unsettled_text(json::Value status) {
    std::string text = "messages that are still leased: " + to_plain(status["leased"]);
    for (std::size_t i = 0; i < status["writers"].size(); ++i) {
        text += (i == 0 ? "; still open: " : ", ") + to_plain(status["writers"].at(i));
    }
    return printable(text);
}

} // namespace

constinit const std::span<const Flag> kFreezeFlags = kFreezeOptions;

Result<Exit> freeze(Session& session) {
    const auto words = session.arguments.expect(0, 0, "");
    const auto wait = session.arguments.duration("wait");
    if (const Error* error = first_error(words, wait)) {
        return fail(*error);
    }
    Terminal& terminal = session.terminal;
    const SteadyTime deadline = terminal.clock.now() + wait->value_or(5min);
    for (ProgressLine progress(terminal);; terminal.pause(250ms)) {
        // Each call also freezes the queues that were created meanwhile.
        const auto reply = ask_quietly(session, "POST", kFreezePath);
        if (!reply) {
            return fail(reply.error());
        }
        const json::Value status = reply->document.root();
        if (status["settled"].boolean() == true) {
            terminal.out << (session.json()
                                 ? reply->body
                                 : "the tenant is frozen, and its data no longer changes")
                         << "\n";
            return Exit::ok;
        }
        if (terminal.clock.now() >= deadline) {
            return fail(Errc::timeout, "the tenant is frozen, but its data can still change; " +
                                           unsettled_text(status));
        }
        progress.show(unsettled_text(status));
    }
}

Result<Exit> unfreeze(Session& session) {
    return session.arguments.expect(0, 0, "")
        .and_then([&] { return ask(session, "DELETE", kFreezePath); })
        .transform([&](const Reply& /*reply*/) {
            if (!session.json()) {
                session.terminal.out << "the tenant is not frozen\n";
            }
            return Exit::ok;
        });
}

} // namespace queen::ctl
