// Replaying and deleting many dead letters.
#include "base/text/text.hpp"
#include "broker/dead_letters/bulk.hpp"
#include "http/messages/browsing.hpp"
#include "http/parsing/selection_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "model/names.hpp"

namespace queen::http {
namespace {

using broker::DeadLetterPage;

Result<void> read_ids(BodyValue value, std::vector<Uuid>& ids) {
    bool valid =
        value.is(json::Kind::array) && !value.has_more_children_than(DeadLetterPage::kMaxLimit);
    ids.clear();
    for (const auto& child : value) {
        const auto id = parse_uuid(child.value.text());
        valid = valid && id;
        ids.push_back(id.value_or(Uuid{}));
    }
    if (!valid || ids.empty()) {
        return fail(Errc::invalid_argument, "ids must be an array of 1 to 1000 UUIDs");
    }
    return {};
}

Result<void> read_field(std::string_view name, BodyValue value, DeadLetterPage& page) {
    if (name == "queue") {
        if (!value.is(json::Kind::string)) {
            return fail(Errc::invalid_argument, "queue must be a string");
        }
        return check_name(name, page.filter.queue.emplace(value.text()));
    }
    if (name == "ids") {
        return read_ids(value, page.ids);
    }
    if (name == "limit") {
        return read_command_limit(value).transform([&](std::int32_t limit) { page.limit = limit; });
    }
    page.after = broker::read_replay_cursor(value.text());
    if (!page.after && value.given()) {
        return fail(not_allowed(name, "the next value of a previous response", value.text()));
    }
    return {};
}

struct ReplayOptions {
    broker::Recipients recipients = broker::kFailedGroup;
    bool dry_run = false;
};

/// @param replay null for a command without those fields
Result<DeadLetterPage> read_letter_page(std::string_view body, ReplayOptions* replay) {
    DeadLetterPage page;
    const auto read_other = [&](std::string_view name, BodyValue value) -> Result<void> {
        if (name == "dryRun") {
            if (replay == nullptr || !value.is(json::Kind::boolean)) {
                return fail(Errc::invalid_argument,
                            "dryRun must be a boolean, and is for a replay");
            }
            replay->dry_run = value.bytes() == "true";
            return {};
        }
        if (name != "toGroup") {
            return read_field(name, value, page);
        }
        if (replay == nullptr || !value.given()) {
            return fail(Errc::invalid_argument, "toGroup must not be null, and is for a replay");
        }
        return read_recipients(value).transform([&](std::optional<broker::Recipients> read) {
            replay->recipients = std::move(read).value();
        });
    };
    auto selection =
        read_command(body, Selected::dead_letters,
                     {"queue", "ids", "toGroup", "dryRun", "limit", "after"}, read_other);
    if (!selection) {
        return fail(selection.error());
    }
    if (!page.filter.queue && page.ids.empty()) {
        return fail(Errc::invalid_argument, "queue or ids is required");
    }
    page.filter.selection = std::move(*selection);
    return page;
}

Check check_page(const Call& call, const DeadLetterPage& page) {
    if (page.filter.queue) {
        QUEEN_CHECK(call.queues().check(*page.filter.queue));
    }
    co_return co_await check_dead_letters(call, page.ids);
}

Response list_replay(Call& call, const DeadLetterPage& page) {
    QUEEN_TRY(const auto letters, broker::letters_to_replay(call.engine(), call.tenant(), page));
    Reply reply = bulk_reply({}, "replayed");
    reply.body.back() = ',';
    json::Writer out(reply.body += R"("deadLetters":)");
    out.begin_array();
    for (const broker::DeadLetter& letter : letters) {
        out.begin_object().key("id").string(to_string(letter.id));
        out.key("offset").integer(letter.offset.value()).end_object();
    }
    out.end_array();
    reply.body += '}';
    co_return reply;
}

Response post_bulk_replay(Call& call) {
    ReplayOptions options;
    QUEEN_TRY(const auto page, bad_body(read_letter_page(call.request().body, &options)));
    QUEEN_CHECK(check_page(call, page));
    if (options.dry_run) {
        co_return co_await list_replay(call, page);
    }
    const auto result = co_await broker::replay_dead_letters(call.engine(), call.tenant(), page,
                                                             options.recipients);
    for (const std::string& group : result.unserved_groups) {
        warn_of_unserved_group(call.check(), group);
    }
    co_return bulk_reply(result, "replayed");
}

Response post_bulk_delete(Call& call) {
    QUEEN_TRY(const auto page, bad_body(read_letter_page(call.request().body, nullptr)));
    QUEEN_CHECK(check_page(call, page));
    const auto result = co_await broker::delete_dead_letters(call.engine(), call.tenant(), page);
    co_return bulk_reply(result, "deleted");
}

constexpr Route kBulkReplayRoutes[] = {
    {"POST", "/api/v1/dlq/replay", Level::read_write, post_bulk_replay},
    {"POST", "/api/v1/dlq/delete", Level::read_write, post_bulk_delete},
};

} // namespace

std::span<const Route> bulk_replay_routes() {
    return kBulkReplayRoutes;
}

} // namespace queen::http
