#include "broker/dead_letters/bulk.hpp"

#include "broker/messages/errors.hpp"
#include "broker/push/encryption.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

struct OldestLetters {
    std::vector<Uuid> ids;
    ReplayKey next; ///< its id is unknown after the last page
};

const Query<OldestLetters(Tenant, DeadLetterFilter, std::vector<Uuid> ids, std::int32_t limit,
                          std::optional<WallTime> until, std::optional<WallTime> after_time,
                          std::optional<Offset> after_offset, std::optional<Uuid> after_id)>
    kOldest{"dlq_oldest",
            R"sql(select ids, until, coalesce(failed_at, until), coalesce("offset", -1), id
from queen.log_dlq_oldest_v3($1, $2, $3, $4, $5, $6, $7, $8, $9))sql",
            kRead};
const Query<std::int64_t(Tenant, std::vector<Uuid>)> kDeleteLetters{
    "dlq_purge", "select queen.delete_dead_letters_v1($1, $2)" QUEEN_REPLICATED};

Task<Result<OldestLetters>> find_oldest(Engine& engine, std::string_view tenant,
                                        const DeadLetterPage& page) {
    DeadLetterFilter filter{page.filter.queue};
    QUEEN_TRY(filter.selection,
              with_encrypted_matches(engine.database, engine.encryption.cipher(), tenant,
                                     filter.queue, page.filter.selection));
    const auto& after = page.after;
    co_return co_await engine.database.run(
        kOldest(tenant, filter, page.ids, page.limit, field_of(after, &ReplayKey::until),
                field_of(after, &ReplayKey::stored_at), field_of(after, &ReplayKey::offset),
                field_of(after, &ReplayKey::id)));
}

/// @param change takes the ids of the page
template <class Change>
Task<BulkResult> change_page(Engine& engine, std::string_view tenant, const DeadLetterPage& page,
                             Change change) {
    const auto& after = page.after;
    const auto found = co_await find_oldest(engine, tenant, page);
    BulkResult result;
    if (found) {
        result = co_await change(found->ids);
    } else {
        result.error = found.error();
    }
    if (result.error && after) {
        result.next = write_cursor(*after);
    } else if (!result.error && found->next.id.known()) {
        result.next = write_cursor(found->next);
    }
    co_return result;
}

Task<BulkResult> delete_letters(Engine& engine, std::string_view tenant,
                                const std::vector<Uuid>& ids) {
    const auto deleted = co_await engine.database.run(kDeleteLetters(tenant, ids));
    co_return deleted ? BulkResult{.changed = *deleted} : BulkResult{.error = deleted.error()};
}

} // namespace

Task<BulkResult> replay_dead_letters(Engine& engine, std::string_view tenant,
                                     const DeadLetterPage& page, const Recipients& recipients) {
    return change_page(
        engine, tenant, page, [&engine, tenant, &page, &recipients](const auto& ids) {
            return engine.replayer.replay_all(tenant, ids, recipients, page.ids.empty());
        });
}

Task<Result<std::vector<DeadLetter>>> letters_to_replay(Engine& engine, std::string_view tenant,
                                                        const DeadLetterPage& page) {
    QUEEN_TRY(const auto found, find_oldest(engine, tenant, page));
    co_return co_await find_dead_letters(engine.database, tenant, found.ids, 0);
}

Task<BulkResult> delete_dead_letters(Engine& engine, std::string_view tenant,
                                     const DeadLetterPage& page) {
    return change_page(engine, tenant, page,
                       std::bind_front(delete_letters, std::ref(engine), tenant));
}

Task<Result<std::int64_t>> purge_dead_letters(Engine& engine, std::string_view tenant,
                                              DeadLetterFilter filter) {
    DeadLetterPage page{std::move(filter)};
    std::int64_t deleted = 0;
    do {
        const BulkResult result = co_await delete_dead_letters(engine, tenant, page);
        if (result.error) {
            co_return fail(*result.error);
        }
        deleted += result.changed;
        page.after = read_replay_cursor(result.next.value_or(""));
    } while (page.after);
    co_return deleted;
}

} // namespace queen::broker
