#include "pluginhost/isolation/replies.hpp"

#include "pluginhost/candidate_adapter.hpp"

#include <algorithm>

namespace queen::pluginhost::isolation {
namespace {

using plugin::Pick;
using plugin::ReadyState;

void require(bool is_valid) {
    if (!is_valid) {
        throw ProtocolError();
    }
}

bool is_known(ReadyState state) {
    return state >= ReadyState::nothing && state <= ReadyState::ask_store;
}

bool are_distinct_partitions(const std::vector<Offer>& offers) {
    std::vector<std::string_view> names;
    names.reserve(offers.size());
    std::ranges::transform(offers, std::back_inserter(names), &Offer::partition);
    std::ranges::sort(names);
    return std::ranges::all_of(names, is_partition_name) &&
           std::ranges::adjacent_find(names) == names.end();
}

} // namespace

plugin::Readiness read_readiness(Reader& reply) {
    const auto readiness = reply.get<plugin::Readiness>();
    require(is_known(readiness.state));
    return readiness;
}

Taken read_taken(Reader& reply, std::uint64_t limit) {
    auto taken = reply.get<Taken>();
    const Pick pick = taken.selection.pick;
    require(pick == Pick::none || pick == Pick::scan ||
            (pick == Pick::names && !taken.offers.empty()));
    require(taken.offers.size() <= std::min(limit, kMostNames));
    require(are_distinct_partitions(taken.offers));
    require(taken.selection.window >= Nanoseconds::zero());
    require(taken.recounts.size() <= plugin::Keys::kMaxRecounts);
    require(is_known(taken.readiness.state));
    return taken;
}

GuardCounters read_counters(Reader& reply) {
    // The broker adds these times over all processes of a source.
    constexpr std::chrono::years kMaxBusy{10};
    const auto counters = reply.get<GuardCounters>();
    require(counters.busy >= Nanoseconds::zero() && counters.busy <= kMaxBusy);
    return counters;
}

} // namespace queen::pluginhost::isolation
