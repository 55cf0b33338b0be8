#include "sqs/actions/batch.hpp"

#include "base/text/formatted.hpp"
#include "sqs/protocol/characters.hpp"

#include <algorithm>

namespace queen::sqs {
namespace {

constexpr std::size_t kMaxEntries = 10;

ApiResult<std::vector<std::string_view>> read_ids(std::span<const Value> entries) {
    if (entries.empty()) {
        return fail(kEmptyBatchRequest, "There should be at least one entry in the request.");
    }
    if (entries.size() > kMaxEntries) {
        return fail(kTooManyEntriesInBatchRequest,
                    formatted("Maximum number of entries per request are 10. You have sent {}.",
                              entries.size()));
    }
    std::vector<std::string_view> ids;
    for (const Value& entry : entries) {
        const std::string_view id = Input(entry).string("Id").value_or("");
        if (!is_identifier(id)) {
            return fail(kInvalidBatchEntryId,
                        "A batch entry id can only contain alphanumeric characters, hyphens and "
                        "underscores. It can be at most 80 letters long.");
        }
        if (std::ranges::contains(ids, id)) {
            return fail(kBatchEntryIdsNotDistinct, "Id " + std::string(id) + " repeated.");
        }
        ids.push_back(id);
    }
    return ids;
}

} // namespace

Response run_single(Call& call, EntriesHandler handler) {
    const Entries entries{{&call.input, 1}};
    QUEEN_TRY(Results results, handler(call, entries));
    co_return std::move(results.front());
}

Response run_batch(Call& call, EntriesHandler handler) {
    Input input(call.input);
    const Entries entries{input.children("Entries", Value::Kind::list), true};
    QUEEN_CHECK(input.status());
    QUEEN_TRY(const auto& ids, read_ids(entries.all));
    QUEEN_TRY(Results results, handler(call, entries));

    // SDKs retry a request that fails, but not its entries.
    if (std::ranges::all_of(results, [](const auto& result) {
            return !result && (!result.error().type->caused_by_sender() ||
                               result.error().is(kRequestThrottled));
        })) {
        co_return std::move(results.front());
    }
    Value successful{"Successful", Value::Kind::list};
    Value failed{"Failed", Value::Kind::list};
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (results[i]) {
            successful.children.emplace_back(std::move(*results[i]))
                .add_string("Id", std::string(ids[i]));
            continue;
        }
        const ApiError& error = results[i].error();
        Value& entry = failed.add({}, Value::Kind::object);
        entry.add_string("Id", std::string(ids[i]));
        entry.add_boolean("SenderFault", error.type->caused_by_sender());
        entry.add_string("Code", std::string(error.type->code));
        entry.add_string("Message", error.message);
    }
    Value output;
    output.children.push_back(std::move(successful));
    output.children.push_back(std::move(failed));
    co_return output;
}

} // namespace queen::sqs
