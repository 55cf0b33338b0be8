#include "broker/admin/admin.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "ports/search_store.hpp"

#include <algorithm>
#include <map>

namespace queen::http {
namespace {

constexpr std::int32_t kDefaultRows = 100;

struct List {
    SearchQuery::Kind kind;
    std::vector<std::string_view> sorts; ///< in addition to "name"
};

const List* find_list(std::string_view name) {
    using Kind = SearchQuery::Kind;
    static const std::map<std::string_view, List> kLists{
        {"queues",
         {Kind::queues,
          {"partitions", "pending", "processing", "deadLetter", "total", "retainedBytes",
           "lagSeconds"}}},
        {"partitions", {Kind::partitions, {"pending", "processing", "total", "retainedBytes"}}},
        {"groups", {Kind::groups, {"lag", "lagSeconds"}}},
        {"timers", {Kind::timers, {"timers"}}}};
    const auto found = kLists.find(name);
    return found == kLists.end() ? nullptr : &found->second;
}

Result<std::string> read_sort(const Query& parameters, const List& list) {
    const auto given = parameters.text("sort");
    if (!given) {
        return fail(given.error());
    }
    const std::string_view sort = given->value_or("name");
    if (sort == "name" || std::count(list.sorts.begin(), list.sorts.end(), sort) > 0) {
        return std::string(sort);
    }
    std::string allowed = "one of name";
    for (const std::string_view other : list.sorts) {
        allowed.append(", ").append(other);
    }
    return fail(not_allowed("sort", allowed, sort));
}

/// Unlike a name, a search string may be "." or "..".
Result<std::optional<std::string>> read_text(const Query& parameters) {
    const auto text = parameters.text("q");
    if (text && (*text == "." || *text == "..")) {
        return std::optional<std::string>(**text);
    }
    return read_filter(parameters, "q");
}

Result<SearchQuery> read_search(const Call& call, const List& list) {
    const auto page = read_page(call.query(), kDefaultRows);
    const auto sort = read_sort(call.query(), list);
    if (!page || !sort) {
        return fail(!page ? page.error() : sort.error());
    }
    const auto queue = read_filter(call.query(), "queue");
    const auto group = read_filter(call.query(), "consumerGroup");
    const auto text = read_text(call.query());
    for (const auto* filter : {&queue, &group, &text}) {
        if (!*filter) {
            return fail(filter->error());
        }
    }
    if (list.kind == SearchQuery::Kind::partitions && !*queue) {
        return fail(Errc::invalid_argument, "queue is required");
    }
    return SearchQuery{.kind = list.kind,
                       .tenant = std::string(call.tenant()),
                       .queue = *queue,
                       .group = *group,
                       .text = *text,
                       .sort = *sort,
                       .limit = page->limit,
                       .offset = page->offset};
}

} // namespace

void search_resources(const std::shared_ptr<Call>& call) {
    const std::string_view name = call->parameter("list");
    const List* list = find_list(name);
    if (list == nullptr) {
        call->reply(error_reply(404, "not_found",
                                "unknown list; allowed: queues, partitions, groups, timers"));
        return;
    }
    auto query = read_search(*call, *list);
    if (!query) {
        call->reply(error_reply(query.error()));
        return;
    }
    call->engine().admin.figures().ask(
        broker::figure_question("search", {call->tenant(), name, call->request().query}),
        [store = call->services().search,
         query = std::move(*query)](SteadyTime deadline, Done<std::optional<std::string>> done) {
            store->search(deadline, query, std::move(done));
        },
        call->figures("search failed", "Queue not found"));
}

std::span<const Route> search_routes() {
    static constexpr Route kRoutes[] = {
        {"GET", "/api/v1/resources/search/:list", Level::read_only, search_resources},
    };
    return kRoutes;
}

} // namespace queen::http
