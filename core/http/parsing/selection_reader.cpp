#include "http/parsing/selection_reader.hpp"

#include "base/text/text.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/routing/error_map.hpp"
#include "model/names.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using broker::JobSelection;

std::vector<std::string_view> filters_of(Selected subject) {
    if (subject == Selected::payloads) {
        return {"taskName", "state"};
    }
    std::vector<std::string_view> names{"partition", "taskName", "errorType", "errorPlace",
                                        "error"};
    if (subject == Selected::jobs) {
        names.insert(names.end(), {"state", "idPrefix"});
    } else {
        names.emplace_back("consumerGroup");
    }
    if (subject != Selected::retrying) {
        names.insert(names.end(), {"from", "to"});
    }
    return names;
}

std::string either_of(std::span<const std::string_view> names) {
    std::string text;
    for (std::size_t i = 0; i < names.size(); ++i) {
        text.append(i == 0 ? "" : i + 1 == names.size() ? " or " : ", ").append(names[i]);
    }
    return text;
}

/// Whether an empty value of a filter selects the entries that have no such field.
bool may_select_none(std::string_view name) {
    return name == "taskName" || name == "errorType" || name == "errorPlace";
}

Result<void> set_filter(JobSelection& selection, std::string_view name, std::string_view text) {
    static constexpr std::array<std::string_view, 10> kStates{
        "scheduled", "suspended", "waiting",   "running", "retrying",
        "completed", "dead",      "cancelled", "removed", "finished"};
    if (name == "from" || name == "to") {
        return read_time_limit(name, text).transform([&](WallTime time) {
            (name == "from" ? selection.from_at : selection.to_at) = time;
        });
    }
    if (name == "state" && !std::ranges::contains(kStates, text)) {
        return fail(not_allowed(name, either_of(kStates), text));
    }
    auto& filter = name == "partition"       ? selection.partition
                   : name == "consumerGroup" ? selection.consumer_group
                   : name == "taskName"      ? selection.task
                   : name == "errorType"     ? selection.error_type
                   : name == "errorPlace"    ? selection.error_place
                   : name == "error"         ? selection.error
                   : name == "state"         ? selection.state
                                             : selection.id_prefix;
    filter = text;
    const bool selects_none = text.empty() && may_select_none(name);
    return selects_none ? Result<void>() : check_name(name, text);
}

} // namespace

Result<JobSelection> read_selection(const Query& query, Selected subject) {
    JobSelection selection;
    for (const std::string_view name : filters_of(subject)) {
        const auto read = query.text(name).and_then([&](std::optional<std::string_view> text) {
            const bool absent = !text || (text->empty() && !may_select_none(name));
            return absent ? Result<void>() : set_filter(selection, name, *text);
        });
        if (!read) {
            return fail(read.error());
        }
    }
    return selection;
}

Result<JobSelection> read_command(
    std::string_view body, Selected subject, std::initializer_list<std::string_view> others,
    const std::function<Result<void>(std::string_view name, BodyValue value)>& read_other) {
    constexpr std::size_t kMaxBodyBytes = 65'536;
    if (body.size() > kMaxBodyBytes) {
        return fail(Errc::too_large, "the body is larger than 64 KiB");
    }
    const auto root = BodyValue::parse(body.empty() ? "{}" : body);
    if (!root || !root->is(json::Kind::object)) {
        return root ? fail(Errc::invalid_argument, "expected an object") : fail(root.error());
    }
    auto names = filters_of(subject);
    names.insert(names.begin(), others);
    JobSelection selection;
    for (const auto& [index, name, value] : *root) {
        Result<void> read;
        if (!std::ranges::contains(names, name)) {
            read = fail(not_allowed("a field", either_of(names), name));
        } else if (std::ranges::contains(others, name)) {
            read = read_other(name, value);
        } else if (!value.is(json::Kind::string)) {
            read = fail(Errc::invalid_argument, std::string(name) + " must be a string");
        } else {
            read = set_filter(selection, name, value.text());
        }
        if (!read) {
            return fail(read.error());
        }
    }
    return selection;
}

Result<std::int32_t> read_command_limit(BodyValue value) {
    const std::int64_t limit = value.integer().value_or(0);
    if (limit < 1 || limit > 1'000) {
        return fail(Errc::invalid_argument, "limit must be a whole number from 1 to 1000");
    }
    return static_cast<std::int32_t>(limit);
}

Reply bulk_reply(const broker::BulkResult& result, std::string_view changed) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(!result.error);
    if (result.error) {
        out.key("error").string(result.error->message);
        out.key("code").string(rule_for(result.error->code).code);
    }
    out.key(changed).integer(result.changed).key("skipped").begin_array();
    for (const auto& [id, reason] : result.skipped) {
        out.begin_object().key("id").string(to_string(id));
        out.key("reason").string(reason).end_object();
    }
    out.end_array().key("next");
    result.next ? out.string(*result.next) : out.null();
    out.end_object();
    Reply reply = result.error ? error_reply(*result.error) : Reply{};
    reply.body = std::move(body);
    return reply;
}

} // namespace queen::http
