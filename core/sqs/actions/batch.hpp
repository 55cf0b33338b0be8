// An action on messages is written once, for a list of entries. Its single form has one entry.
#pragma once
#include "sqs/actions/action.hpp"

namespace queen::sqs {

/// The result of each entry.
using Results = std::vector<ApiResult<Value>>;

struct Entries {
    std::span<const Value> all;
    bool batch = false;
};

/// An error of the task fails the whole request.
using EntriesHandler = Task<ApiResult<Results>> (*)(Call&, Entries);

Response run_single(Call& call, EntriesHandler handler);
/// Checks the number and the ids of the entries, and sorts the results into Successful and Failed.
Response run_batch(Call& call, EntriesHandler handler);

template <EntriesHandler handler>
Response single(Call& call) {
    return run_single(call, handler);
}

template <EntriesHandler handler>
Response batch(Call& call) {
    return run_batch(call, handler);
}

} // namespace queen::sqs
