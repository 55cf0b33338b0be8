#include "cli/job_search.hpp"

#include "base/text/formatted.hpp"
#include "cli/json_text.hpp"
#include "cli/progress_line.hpp"
#include "cli/safeguards.hpp"
#include "cli/selection.hpp"
#include "cli/text_table.hpp"

#include <array>
#include <set>

namespace queen::ctl {
namespace {

constexpr Flag kUnfinished{"unfinished", "", "Also remove scheduled, retrying and suspended jobs."};
constexpr std::array kRemoveWaitingOptions{kTaskFilter, kArgumentFilter, kUnfinished, kCountOnly,
                                           kYes};

/// Posts the filters to a route that scans a queue, page after page, and shows the progress.
class PagedScan {
public:
    PagedScan(Session& session, const std::string& route)
        : session_(session), progress_(session.terminal),
          path_("/api/v1/resources/queues" + segment(session.arguments.words()[0]) + route),
          after_(session.arguments.text("after")) {}

    /// @param value of the further field `option`, as JSON
    Result<Reply> next_page(std::string_view option, const std::string& value) {
        auto reply = ask_quietly(session_, "POST", path_, {}, body(option, value));
        if (reply) {
            const json::Value page = reply->document.root();
            after_ = page["next"].string();
            examined_ += page["examined"].integer().value_or(0);
            unreadable_ += page["unreadable"].integer().value_or(0);
            progress_.show("jobs searched: " + std::to_string(examined_));
        }
        return reply;
    }

    const std::string& after() const { return after_; } ///< empty at the end
    std::int64_t examined() const { return examined_; }
    std::int64_t unreadable() const { return unreadable_; }

private:
    std::string body(std::string_view option, const std::string& value) const {
        std::string text;
        json::Writer out(text);
        out.begin_object().key(option).raw(value);
        if (session_.arguments.has(kUnfinished.name)) {
            out.key("unfinished").boolean(true);
        }
        for (const auto& [name, filter] : selection_of(session_.arguments)) {
            if (name != "after") {
                out.key(name).string(filter);
            }
        }
        out.key("after").raw(after_.empty() ? "null" : json::quoted(after_));
        out.key("args").begin_object();
        for (const std::string& pair : session_.arguments.parts("arg")) {
            const std::size_t equals = pair.find('='); // a value alone may be in any argument
            out.key(equals == std::string::npos ? "" : pair.substr(0, equals));
            out.string(pair.substr(equals + 1));
        }
        out.end_object().end_object();
        return text;
    }

    Session& session_;
    ProgressLine progress_;
    std::string path_, after_;
    std::int64_t examined_ = 0, unreadable_ = 0;
};

/// @return one page, as the broker would write it
Result<std::string> collect_jobs(Session& session, std::int64_t limit) {
    PagedScan scan(session, "/find-jobs");
    std::string text;
    json::Writer out(text);
    out.begin_object().key("jobs").begin_array();
    do {
        const auto page = scan.next_page("limit", std::to_string(limit));
        if (!page) {
            return fail(page.error());
        }
        const json::Value jobs = page->document.root()["jobs"];
        for (std::size_t i = 0; i < jobs.size(); ++i, --limit) {
            out.raw(to_json(jobs.at(i)));
        }
    } while (limit > 0 && !scan.after().empty());
    out.end_array().key("examined").integer(scan.examined());
    out.key("unreadable").integer(scan.unreadable());
    out.key("next").raw(scan.after().empty() ? "null" : json::quoted(scan.after())).end_object();
    return text;
}

constexpr std::array kRemovedStates{"waiting", "scheduled", "retrying", "suspended"};

struct RemovalTotals {
    void add(json::Value page) {
        removed += page["removed"].integer().value_or(0);
        started += page["started"].integer().value_or(0);
        scheduled += page["scheduled"].integer().value_or(0);
        cancelled += page["cancelled"].integer().value_or(0);
        for (std::size_t i = 0; i < states.size(); ++i) {
            states.at(i) += page["states"][kRemovedStates.at(i)].integer().value_or(0);
        }
        for (std::size_t i = 0; i < page["paths"].size(); ++i) {
            paths.emplace(page["paths"].at(i).string());
        }
        for (std::size_t i = 0; i < page["schedules"].size(); ++i) {
            schedules.emplace(page["schedules"].at(i).string());
        }
    }

    std::int64_t removed = 0, started = 0, scheduled = 0, cancelled = 0, unreadable = 0;
    std::array<std::int64_t, kRemovedStates.size()> states{};
    std::set<std::string> paths, schedules;
};

std::string first_names(const std::set<std::string>& names) {
    constexpr std::size_t kShown = 10;
    std::string text;
    auto name = names.begin();
    for (std::size_t i = 0; i < kShown && name != names.end(); ++i, ++name) {
        text += (i == 0 ? "" : ", ") + printable(*name);
    }
    return name == names.end() ? text : text + " and others";
}

std::string removal_warning(const Session& session, const RemovalTotals& totals) {
    std::string text = "this removes waiting jobs (" + std::to_string(totals.removed);
    if (session.arguments.has(kUnfinished.name)) {
        text = "this removes unfinished jobs (";
        for (std::size_t i = 0; i < totals.states.size(); ++i) {
            text +=
                formatted("{}{} {}", i == 0 ? "" : ", ", totals.states.at(i), kRemovedStates.at(i));
        }
    }
    text += totals.paths.empty() ? ")" : ") that match at " + first_names(totals.paths);
    return text + (totals.cancelled == 0 ? ", and runs no failure hook"
                                         : formatted("; those with saved steps or a parent ({}) "
                                                     "are cancelled, so their failure hooks run",
                                                     totals.cancelled));
}

std::string removal_json(const RemovalTotals& totals) {
    std::string text;
    json::Writer out(text);
    out.begin_object().key("removed").integer(totals.removed);
    out.key("started").integer(totals.started).key("scheduled").integer(totals.scheduled);
    out.key("unreadable").integer(totals.unreadable).key("cancelled").integer(totals.cancelled);
    out.key("states").begin_object();
    for (std::size_t i = 0; i < totals.states.size(); ++i) {
        out.key(kRemovedStates.at(i)).integer(totals.states.at(i));
    }
    out.end_object();
    for (const auto& [key, names] :
         {std::pair{"paths", &totals.paths}, {"schedules", &totals.schedules}}) {
        out.key(key).begin_array();
        for (const std::string& name : *names) {
            out.string(name);
        }
        out.end_array();
    }
    out.end_object();
    return text;
}

Result<RemovalTotals> run_removal(Session& session, bool dry_run) {
    PagedScan scan(session, "/remove-matching");
    RemovalTotals totals;
    do {
        const auto page = scan.next_page("dryRun", dry_run ? "true" : "false");
        if (!page) {
            const std::string done = "; jobs removed: " + std::to_string(totals.removed);
            return fail(page.error().code, page.error().message + (dry_run ? "" : done));
        }
        totals.add(page->document.root());
    } while (!scan.after().empty());
    totals.unreadable = scan.unreadable();
    return totals;
}

void print_removal(Session& session, const RemovalTotals& totals) {
    std::ostream& out = session.terminal.out;
    if (session.json()) {
        out << removal_json(totals) << "\n";
    } else if (session.arguments.has("count")) {
        out << totals.removed << "\n";
    } else {
        out << "jobs removed: " << totals.removed << "; left: " << totals.started << " started, "
            << totals.scheduled << " scheduled or suspended, " << totals.unreadable
            << " unreadable\n";
    }
    if (!totals.schedules.empty()) {
        session.terminal.err << "these schedules match and stay; see queenctl schedules list: "
                             << first_names(totals.schedules) << "\n";
    }
    if (totals.started + totals.scheduled > 0 && !session.arguments.has(kUnfinished.name)) {
        session.terminal.err
            << "--unfinished also removes scheduled, retrying and suspended jobs\n";
    }
}

} // namespace

constinit const std::span<const Flag> kRemoveWaitingFlags = kRemoveWaitingOptions;

Result<Exit> search_jobs(Session& session, void (*print)(Session&, json::Value)) {
    const auto page =
        session.arguments.whole("limit", 100, 1, 1'000)
            .and_then([&](std::int64_t limit) { return collect_jobs(session, limit); })
            .and_then([](const std::string& text) { return json::Document::parse(text); });
    if (!page) {
        return fail(page.error());
    }
    const json::Value root = page->root();
    if (session.json()) {
        session.terminal.out << to_json(root) << "\n";
        return Exit::ok;
    }
    print(session, root);
    std::ostream& err = session.terminal.err << "jobs searched: " << to_plain(root["examined"]);
    if (root["unreadable"].integer() > 0) {
        err << ", of which unreadable: " << to_plain(root["unreadable"]);
    }
    if (const auto next = root["next"].string(); !next.empty()) {
        err << "; continue with --after " << printable(shell_word(next));
    }
    err << "\n";
    return Exit::ok;
}

Result<Exit> remove_waiting(Session& session) {
    if (const auto words = session.arguments.expect(1, 1, "QUEUE"); !words) {
        return fail(words.error());
    }
    if (!session.arguments.has("task") && !session.arguments.has("arg")) {
        return fail(Errc::invalid_argument, "specify --task or --arg");
    }
    auto totals = run_removal(session, true);
    if (totals && totals->removed > 0 && !session.arguments.has("count")) {
        totals = warn_and_confirm(session, removal_warning(session, *totals)).and_then([&] {
            return run_removal(session, false);
        });
    }
    return totals.transform([&](const RemovalTotals& counted) {
        print_removal(session, counted);
        return Exit::ok;
    });
}

} // namespace queen::ctl
