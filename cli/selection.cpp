#include "cli/selection.hpp"

#include "base/text/formatted.hpp"
#include "cli/json_text.hpp"
#include "cli/progress_line.hpp"
#include "cli/text_table.hpp"

#include <algorithm>

namespace queen::ctl {
namespace {

std::string page_body(const Query& fields, const std::optional<std::string>& to_group) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("limit").integer(1'000);
    for (const auto& [name, value] : fields) {
        out.key(name).string(value);
    }
    if (to_group) {
        out.key("toGroup").raw(*to_group);
    }
    out.end_object();
    return body;
}

/// A page examines a bounded number of rows, so one of a sparse selection may be empty.
bool is_empty_before_more(json::Value page) {
    return !page["next"].string().empty() && page["jobs"].size() + page["messages"].size() == 0;
}

void print_total(Session& session, const BulkCommand& command, std::int64_t changed,
                 std::int64_t skipped) {
    if (!session.json()) {
        session.terminal.out << command.label << ": " << changed << "\n";
        return;
    }
    std::string text;
    json::Writer out(text);
    out.begin_object().key("success").boolean(true).key(command.count).integer(changed);
    out.key("skipped").integer(skipped).end_object();
    session.terminal.out << text << "\n";
}

} // namespace

Query selection_of(const Arguments& arguments) {
    static constexpr std::pair<const char*, const char*> kNames[] = {
        {"group", "consumerGroup"},
        {"partition", "partition"},
        {"task", "taskName"},
        {"error-type", "errorType"},
        {"error", "error"},
        {"state", "state"},
        {"id-prefix", "idPrefix"},
        {"from", "from"},
        {"to", "to"},
        {"after", "after"},
        {"parent", "parent"},
        {"waits-for", "waitsFor"},
        {"error-place", "errorPlace"},
        {"min-duration-ms", "minDurationMs"}};
    Query query;
    for (const auto& [flag, name] : kNames) {
        if (arguments.has(flag)) {
            query.emplace_back(name, arguments.text(flag));
        }
    }
    return query;
}

Result<Exit> show_selected(Session& session, const std::string& path,
                           void (*print)(Session&, json::Value)) {
    const auto limit = session.arguments.whole("limit", 100, 1, 1'000);
    if (!limit) {
        return fail(limit.error());
    }
    const bool count = session.arguments.has("count");
    Query query = selection_of(session.arguments);
    query.emplace_back(count ? "count" : "limit", count ? "true" : std::to_string(*limit));
    if (session.arguments.has("all")) {
        query.insert(query.end(), {{"all", "true"}, {"finished", "true"}});
    }
    auto page = ask_quietly(session, "GET", path, query);
    while (page && !count && is_empty_before_more(page->document.root())) {
        std::erase_if(query, [](const auto& field) { return field.first == "after"; });
        query.emplace_back("after", page->document.root()["next"].string());
        page = ask_quietly(session, "GET", path, query);
    }
    return page.transform([&](const Reply& reply) {
        const json::Value root = reply.document.root();
        if (session.json()) {
            session.terminal.out << reply.body << "\n";
            return Exit::ok;
        }
        if (count) {
            session.terminal.out << (root["atLeast"].boolean() == true ? "at least " : "")
                                 << to_plain(root["count"]) << "\n";
            return Exit::ok;
        }
        print(session, root);
        if (const auto next = root["next"].string(); !next.empty()) {
            session.terminal.err << "there may be more; continue with --after " << shell_word(next)
                                 << "\n";
        }
        return Exit::ok;
    });
}

Result<Exit> run_bulk(Session& session, const BulkCommand& command) {
    Query fields = selection_of(session.arguments);
    fields.insert(fields.end(), command.fields.begin(), command.fields.end());
    std::int64_t changed = 0;
    std::int64_t skipped = 0;
    for (ProgressLine progress(session.terminal);;) {
        const auto reply =
            ask_quietly(session, "POST", command.path, {}, page_body(fields, command.to_group));
        if (!reply) {
            const std::string done = formatted("; {}: {}", command.label, changed);
            return fail(reply.error().code, reply.error().message + (changed > 0 ? done : ""));
        }
        const json::Value page = reply->document.root();
        changed += page[command.count].integer().value_or(0);
        for (std::size_t i = 0; i < page["skipped"].size(); ++i, ++skipped) {
            const json::Value letter = page["skipped"].at(i);
            session.terminal.err << printable("skipped " + to_plain(letter["id"]) + ": " +
                                              to_plain(letter["reason"]))
                                 << "\n";
        }
        if (page["next"].string().empty()) {
            break;
        }
        progress.show(formatted("{}: {}", command.label, changed));
        std::erase_if(fields, [](const auto& field) { return field.first == "after"; });
        fields.emplace_back("after", page["next"].string());
    }
    print_total(session, command, changed, skipped);
    return skipped == 0 ? Exit::ok : Exit::failed;
}

std::string error_cell(const Session& session, json::Value error) {
    constexpr std::size_t kErrorColumns = 80;
    std::string_view text = error.string();
    text = text.substr(0, text.find_last_not_of(" \r\n") + 1);
    const bool javascript = text.contains("\n    at ");
    const std::string line =
        printable(javascript ? text.substr(0, text.find('\n')) : text.substr(text.rfind('\n') + 1));
    return session.full() ? line : cut_to(line, kErrorColumns);
}

} // namespace queen::ctl
