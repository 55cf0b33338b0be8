#include "queenctl/job_search.hpp"

#include "queenctl/json_text.hpp"
#include "queenctl/progress_line.hpp"
#include "queenctl/safeguards.hpp"
#include "queenctl/selection.hpp"
#include "queenctl/text_table.hpp"

#include <array>

namespace queen::ctl {
namespace {

constexpr std::array kRemoveWaitingOptions{kTaskFilter, kArgumentFilter, kCountOnly, kYes};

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

struct RemovalTotals {
    std::int64_t removed = 0, started = 0, scheduled = 0, unreadable = 0;
};

Result<RemovalTotals> run_removal(Session& session, bool dry_run) {
    PagedScan scan(session, "/remove-matching");
    RemovalTotals totals;
    do {
        const auto page = scan.next_page("dryRun", dry_run ? "true" : "false");
        if (!page) {
            const std::string done = "; jobs removed: " + std::to_string(totals.removed);
            return fail(page.error().code, page.error().message + (dry_run ? "" : done));
        }
        totals.removed += page->document.root()["removed"].integer().value_or(0);
        totals.started += page->document.root()["started"].integer().value_or(0);
        totals.scheduled += page->document.root()["scheduled"].integer().value_or(0);
    } while (!scan.after().empty());
    totals.unreadable = scan.unreadable();
    return totals;
}

void print_removal(Session& session, const RemovalTotals& totals) {
    std::ostream& out = session.terminal.out;
    if (session.json()) {
        out << R"({"removed":)" << totals.removed << R"(,"started":)" << totals.started
            << R"(,"scheduled":)" << totals.scheduled << R"(,"unreadable":)" << totals.unreadable
            << "}\n";
    } else if (session.arguments.has("count")) {
        out << totals.removed << "\n";
    } else {
        out << "jobs removed: " << totals.removed << "; left: " << totals.started << " started, "
            << totals.scheduled << " scheduled or suspended, " << totals.unreadable
            << " unreadable\n";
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
        totals = warn_and_confirm(session, "this removes waiting jobs (" +
                                               std::to_string(totals->removed) +
                                               "), and runs no failure hook")
                     .and_then([&] { return run_removal(session, false); });
    }
    return totals.map([&](const RemovalTotals& counted) {
        print_removal(session, counted);
        return Exit::ok;
    });
}

} // namespace queen::ctl
