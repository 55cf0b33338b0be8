#include "broker/push/push_job.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

namespace queen::broker {

PushJob::PushJob(PushRequest& request, Uuid7& ids, SteadyTime arrived)
    : arrived_(arrived), request_(request), layout_(lay_out(request.items, ids)),
      results_(request.items.size()), duplicates_(groups()), unfinished_(groups()) {
    for (std::size_t i = 0; i < results_.size(); ++i) {
        if (!request_.producer_sub.empty()) { // spool replay sets it per item
            request_.items[i].producer_sub = request_.producer_sub;
        }
        results_[i].message_id = layout_.slots[i].message_id;
    }
}

void PushJob::set_stored(std::size_t group, Offset base, WallTime created_at) {
    auto offset = base.value();
    for (const auto i : layout_.groups[group].items) {
        results_[i].status = PushStatus::queued;
        results_[i].offset = Offset{offset++};
        results_[i].created_at = created_at;
    }
}

void PushJob::set_failed(std::size_t group, const Error& error) {
    for (const auto i : layout_.groups[group].items) {
        results_[i].status = PushStatus::error;
        results_[i].error = error.message;
        results_[i].cause = error.code;
    }
}

void PushJob::set_duplicates(std::size_t group, std::size_t first_frame, const PushOutcome& outcome,
                             std::span<const OriginalPlace> places) {
    auto& items = layout_.groups[group].items;
    for (auto repeat = std::ranges::lower_bound(outcome.repeats, first_frame, {},
                                                &PushOutcome::Repeat::frame);
         repeat != outcome.repeats.end() && repeat->frame < first_frame + items.size(); ++repeat) {
        const auto item = items[repeat->frame - first_frame];
        results_[item] = {.status = PushStatus::duplicate};
        if (repeat->first >= Offset{0}) {
            results_[item].offset = repeat->first;
        }
        const auto& place = places[static_cast<std::size_t>(repeat - outcome.repeats.begin())];
        duplicates_[group].push_back({request_.tenant, &request_.items[item], place});
    }
    std::erase_if(items,
                  [this](std::size_t i) { return results_[i].status == PushStatus::duplicate; });
}

bool PushJob::has_duplicates() const {
    return std::ranges::any_of(duplicates_, [](const auto& group) { return !group.empty(); });
}

Task<> PushJob::read_originals(Originals& originals) {
    const auto duplicates = std::ranges::to<std::vector>(std::views::join(duplicates_));
    auto found = co_await originals.find(duplicates);
    for (std::size_t i = 0; i < found.size(); ++i) {
        const auto item = static_cast<std::size_t>(duplicates[i].item - request_.items.data());
        set_original(results_[item], std::move(found[i]));
    }
}

PushResults PushJob::take_results() {
    finish_results(results_, request_.items, layout_);
    return std::move(results_);
}

} // namespace queen::broker
