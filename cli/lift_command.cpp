// queenctl candidates lift: lets an arm that the guard has stopped serve again.
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/text_table.hpp"

#include <algorithm>
#include <cctype>
#include <ostream>

namespace queen::ctl {
namespace {

/// A route of the tenant comes before one for all tenants.
Result<json::Value> find_stopped(json::Value routes, const std::string& queue, std::string tenant) {
    std::ranges::transform(tenant, tenant.begin(), [](unsigned char c) { return std::tolower(c); });
    std::optional<json::Value> found;
    std::string stopped;
    for (std::size_t i = 0; i < routes.size(); ++i) {
        const json::Value route = routes.at(i);
        if (!route["stopped"].is(json::Kind::object)) {
            continue;
        }
        const std::string owner = to_plain(route["tenant"]);
        stopped += (stopped.empty() ? "" : ", ") + json::quoted(route["queue"].string()) +
                   (owner.empty() ? "" : " with --tenant " + owner);
        if (route["queue"].string() == queue && (owner == tenant || (owner.empty() && !found))) {
            found = route;
        }
    }
    if (found) {
        return *found;
    }
    return fail(Errc::not_found,
                stopped.empty() ? "no route of this broker is stopped"
                                : "no such route is stopped; the stopped routes are " + stopped);
}

} // namespace

Result<Exit> lift_stop(Session& session) {
    if (const auto words = session.arguments.expect(1, 1, "QUEUE"); !words) {
        return fail(words.error());
    }
    const auto report = ask_quietly(session, "GET", "/api/v1/system/candidates");
    if (!report) {
        return fail(report.error());
    }
    const auto route = find_stopped(report->document.root()["routes"], session.arguments.words()[0],
                                    session.arguments.text("tenant", ""));
    if (!route) {
        return fail(route.error());
    }
    const auto lifted =
        ask(session, "DELETE", "/api/v1/system/stops/" + to_plain((*route)["stopped"]["id"]));
    if (!lifted) {
        return fail(lifted.error());
    }
    if (!session.json()) {
        session.terminal.out << printable(to_plain((*route)["split"].at(1)["source"]))
                             << " serves the route " << printable(to_plain((*route)["queue"]))
                             << " again, as arm B.\n";
    }
    return Exit::ok;
}

} // namespace queen::ctl
