#include "broker/messages/dead_letters.hpp"

#include "broker/messages/errors.hpp"
#include "broker/messages/message_view.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

struct ListRow {
    std::int64_t total;
    bool at_least;
    std::optional<WallTime> resume_at; ///< where a search continues
    Uuid resume_id;
    DeadLetter letter; ///< an empty page is one row with an unknown id
};

// The fields of DeadLetter.
#define QUEEN_DEAD_LETTER_COLUMNS                                                                  \
    "id, partition_id, coalesce(queue, ''), coalesce(partition, ''), coalesce(consumer_group, "    \
    "''), "                                                                                        \
    "coalesce(\"offset\", -1), message_id, coalesce(transaction_id, ''), trace_id, "               \
    "coalesce(producer_sub, ''), coalesce(payload, ''), encrypted is true, available is true, "    \
    "error, coalesce(retry_count, 0), created_at, coalesce(failed_at, 'epoch'), timer_key, "       \
    "queen._shown_job_id(job_id), task, error_type"

using ListQuery = Query<std::vector<ListRow>(
    Tenant, DeadLetterFilter, std::optional<WallTime> after_time, std::optional<Uuid> after_id,
    std::int32_t limit, std::int32_t skip, std::int64_t max_bytes)>;
const ListQuery kDlqList{"dlq_list",
                         "select total, at_least, resume_at, resume_id, " QUEEN_DEAD_LETTER_COLUMNS
                         " from queen.log_dlq_page_v2($1, $2, $3, $4, $5, $6, $7, $8) p,"
                         " lateral (select (p.letter).*) l",
                         kRead};
const Query<std::vector<DeadLetter>(Tenant, std::span<const Uuid>, std::int64_t bytes)> kDlqFind{
    "dlq_find", "select " QUEEN_DEAD_LETTER_COLUMNS " from queen.log_dlq_find_v2($1, $2, $3)",
    kRead};
const Query<std::optional<DeadLetter>(Tenant, MessageAddress)> kNewest{
    "dlq_newest",
    "select " QUEEN_DEAD_LETTER_COLUMNS " from queen.log_dlq_newest_v2($1, $2, $3, $4)", kRead};
const Query<std::int64_t(Tenant, MessageAddress)> kDlqDelete{
    "dlq_delete", "select queen.delete_message_v1($1, $2, $3, $4)" QUEEN_REPLICATED};

} // namespace

Task<Report> DeadLetterBrowser::list(std::string_view tenant, const DeadLetterFilter& filter,
                                     PageRequest<DeadLetterKey> request) {
    const JobSelection& selected = filter.selection;
    const auto page = pager_.locate(
        SharedReads::key({"dead letters", tenant, key_part(filter.queue),
                          key_part(selected.consumer_group), key_part(selected.partition),
                          key_part(selected.from_at), key_part(selected.to_at),
                          key_part(selected.task), key_part(selected.error_type),
                          key_part(selected.error), key_part(selected.error_place)}),
        request);
    co_return co_await reads_.share(page.key(), read_page(tenant, filter, page));
}

Task<Report> DeadLetterBrowser::read_page(std::string_view tenant, const DeadLetterFilter& filter,
                                          const Page<DeadLetterKey>& page) {
    DeadLetterFilter searched{filter.queue};
    QUEEN_TRY(searched.selection,
              with_encrypted_matches(database_, cipher_, tenant, filter.queue, filter.selection));
    QUEEN_TRY(const auto rows,
              database_.run(kDlqList(
                  tenant, searched, field_of(page.after, &DeadLetterKey::failed_at),
                  field_of(page.after, &DeadLetterKey::id), page.limit, page.skip, kMaxPageBytes)));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("messages").begin_array();
    std::int32_t count = 0;
    std::optional<DeadLetterKey> last;
    for (const ListRow& row : rows) {
        if (row.letter.id.known()) {
            write_dead_letter(out, row.letter, cipher_);
            last = DeadLetterKey{row.letter.failed_at, row.letter.id};
            ++count;
        }
    }
    out.end_array();
    const ListRow& summary = rows.at(0);
    if (!filter.selection.names_failure()) {
        page.write(out, count >= page.limit ? last : std::nullopt);
    } else {
        const DeadLetterKey resume{summary.resume_at.value_or(WallTime{}), summary.resume_id};
        page.write(out, summary.resume_at ? std::optional(resume) : std::nullopt);
        out.key("atLeast").boolean(summary.at_least);
    }
    out.key("total").integer(summary.total).end_object();
    if (last) {
        pager_.ended(page, count, *last);
    }
    co_return std::optional(std::move(body));
}

Task<Result<std::vector<DeadLetter>>> find_dead_letters(Database& database, std::string_view tenant,
                                                        std::span<const Uuid> ids,
                                                        std::int64_t bytes) {
    return database.run(kDlqFind(tenant, ids, bytes));
}

Task<FoundDeadLetter> newest_dead_letter(Database& database, std::string_view tenant,
                                         const MessageAddress& address) {
    return database.run(kNewest(tenant, address));
}

Task<Result<std::int64_t>> delete_dead_letters(Engine& engine, std::string_view tenant,
                                               const MessageAddress& address) {
    return engine.database.run(kDlqDelete(tenant, address));
}

} // namespace queen::broker
