// What the routes of messages and of dead letters have in common.
#pragma once
#include "broker/dead_letters/replay.hpp"
#include "http/parsing/body_value.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/parsing/request_check.hpp"
#include "http/server/message.hpp"

#include <initializer_list>

namespace queen::http {

/// @param read_cursor parses `after`
template <class Key>
Result<broker::PageRequest<Key>>
read_page_request(const PageQuery& page, std::optional<Key> (*read_cursor)(std::string_view)) {
    const auto after = page.after ? read_cursor(*page.after) : std::nullopt;
    if (page.after && !after) {
        return fail(
            not_allowed("after", "the pagination.next value of a previous page", *page.after));
    }
    return broker::PageRequest<Key>{page.limit, page.offset, after};
}

/// The member `toGroup` of a replay: a boolean, or the name of a group. It may be absent.
Result<std::optional<broker::Recipients>> read_recipients(BodyValue to_group);

/// Warns that replayed messages wait for a group without a consumer.
void warn_of_unserved_group(RequestCheck& check, std::string_view group);

/// @param address the members that repeat, in an error, which dead letter the path named
Reply replay_reply(RequestCheck& check, const broker::Replay& replay,
                   std::initializer_list<std::pair<std::string_view, std::string_view>> address);

} // namespace queen::http
