#include "broker/queues/search.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

#include <algorithm>
#include <map>

namespace queen::http {
namespace {

using broker::Resource;

constexpr std::int32_t kDefaultRows = 100;

struct List {
    Resource resource;
    std::vector<std::string_view> sorts; ///< in addition to "name"
};

const List* find_list(std::string_view name) {
    static const std::map<std::string_view, List> kLists{
        {"queues",
         {Resource::queues,
          {"partitions", "pending", "processing", "deadLetter", "total", "retainedBytes",
           "lagSeconds", "oldestSeconds"}}},
        {"partitions", {Resource::partitions, {"pending", "processing", "total", "retainedBytes"}}},
        {"groups", {Resource::groups, {"lag", "lagSeconds", "oldestSeconds"}}},
        {"timers", {Resource::timers, {"timers", "nextDue", "suspended"}}},
        {"consumers", {Resource::consumers, {"openPops", "pops", "messages"}}}};
    const auto found = kLists.find(name);
    return found == kLists.end() ? nullptr : &found->second;
}

Result<std::string> check_sort(std::string_view sort, const List& list) {
    if (sort == "name" || std::ranges::contains(list.sorts, sort)) {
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

Response get_matches(Call& call) {
    const List* list = find_list(call.parameter("list"));
    if (list == nullptr) {
        co_return fail(Errc::not_found,
                       "unknown list; allowed: queues, partitions, groups, timers, consumers");
    }
    broker::Search search;
    QUEEN_TRY(const PageQuery page, read_page(call.query(), kDefaultRows));
    search.limit = page.limit;
    search.offset = page.offset;
    QUEEN_TRY(const auto sort, call.query().text("sort"));
    QUEEN_TRY(search.sort, check_sort(sort.value_or("name"), *list));
    QUEEN_TRY(search.queue, read_filter(call.query(), "queue"));
    QUEEN_TRY(search.group, read_filter(call.query(), "consumerGroup"));
    QUEEN_TRY(search.text, read_text(call.query()));
    if (list->resource == Resource::partitions && !search.queue) {
        co_return fail(Errc::invalid_argument, "queue is required");
    }
    co_return co_await call.report(
        broker::search_resources(call.engine(), call.tenant(), list->resource, search));
}

constexpr Route kSearchRoutes[] = {
    {"GET", "/api/v1/resources/search/:list", Level::read_only, get_matches, "search failed"},
};

} // namespace

std::span<const Route> search_routes() {
    return kSearchRoutes;
}

} // namespace queen::http
