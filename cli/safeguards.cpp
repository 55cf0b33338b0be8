#include "cli/safeguards.hpp"

#include "base/text/text_input.hpp"

#include <Poco/String.h>
#include <unistd.h>

namespace queen::ctl {

Result<void> confirm(Session& session) {
    Terminal& terminal = session.terminal;
    if (session.arguments.has("yes") || !terminal.err_is_terminal || ::isatty(terminal.in) == 0) {
        return {};
    }
    terminal.err << "Continue? [y/N] " << std::flush;
    const auto reply = Poco::toLower(Poco::trim(read_chunk(terminal.in).value_or("")));
    if (reply != "y" && reply != "yes") {
        return fail(Errc::conflict, "cancelled; nothing was changed");
    }
    return {};
}

Result<void> warn_and_confirm(Session& session, std::string_view warning) {
    session.terminal.err << "warning: " << warning << "\n";
    return confirm(session);
}

Result<void> confirm_despite_hooks(Session& session, const std::string& queue) {
    const auto options =
        ask_quietly(session, "GET", "/api/v1/resources/queues" + segment(queue) + "/options");
    if (!options || options->document.root()["failureHooks"].boolean() != true) {
        return {}; // the command itself reports an error
    }
    return warn_and_confirm(session,
                            "the application's failure hooks may already have run for these jobs");
}

} // namespace queen::ctl
