#include "broker/push/push_job.hpp"

#include "model/frame.hpp"
#include "model/segment.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace queen::broker {

PushJob::PushJob(Context context, PushRequest request, Uuid7& ids, Respond respond)
    : context_(context), arrived_(context.clock.now()), request_(std::move(request)),
      respond_(std::move(respond)), layout_(lay_out(request_.items, ids)),
      results_(request_.items.size()), duplicates_(groups()), unfinished_(groups()) {
    for (std::size_t i = 0; i < results_.size(); ++i) {
        if (!request_.producer_sub.empty()) { // spool replay sets it per item
            request_.items[i].producer_sub = request_.producer_sub;
        }
        results_[i].message_id = layout_.slots[i].message_id;
    }
}

void PushJob::set_stored(std::size_t group, Offset base) {
    auto offset = base.value();
    for (const auto i : layout_.groups[group].items) {
        results_[i].status = PushStatus::queued;
        results_[i].offset = Offset{offset++};
    }
}

void PushJob::set_failed(std::size_t group, const Error& error) {
    for (const auto i : layout_.groups[group].items) {
        results_[i].status = PushStatus::error;
        results_[i].error = error.message;
        results_[i].cause = error.code;
    }
}

void PushJob::set_duplicates(std::size_t group, std::size_t first_frame,
                             const PushOutcome& outcome) {
    auto& items = layout_.groups[group].items;
    for (auto repeat = std::ranges::lower_bound(outcome.repeats, first_frame, {},
                                                &PushOutcome::Repeat::frame);
         repeat != outcome.repeats.end() && repeat->frame < first_frame + items.size(); ++repeat) {
        const auto item = items[repeat->frame - first_frame];
        results_[item] = {.status = PushStatus::duplicate, .offset = repeat->first};
        duplicates_[group].push_back({outcome.partition_id, repeat->first, item});
    }
    std::erase_if(items,
                  [this](std::size_t i) { return results_[i].status == PushStatus::duplicate; });
}

void PushJob::finish(std::size_t group) {
    std::sort(duplicates_[group].begin(), duplicates_[group].end());
    read_original_ids(group);
}

/// Reads one stored segment at a time, from the last duplicate to the first. An id stays all zeros
/// if its segment has been deleted or cannot be read.
void PushJob::read_original_ids(std::size_t group) {
    if (duplicates_[group].empty()) {
        if (--unfinished_ == 0) {
            respond();
        }
        return;
    }
    const auto& wanted = duplicates_[group].back();
    context_.store.segment_at(
        context_.clock.now() + context_.wait, wanted.partition_id, wanted.original,
        [self = shared_from_this(), group](const Result<std::optional<StoredSegment>>& segment) {
            if (segment && *segment) {
                self->take_ids(self->duplicates_[group], **segment);
            } else {
                self->duplicates_[group].clear(); // retention deletes older segments first
            }
            self->read_original_ids(group);
        });
}

/// Resolves the last duplicate and all others whose original is in this segment.
void PushJob::take_ids(std::vector<Duplicate>& duplicates, const StoredSegment& segment) {
    const auto bytes = decompress_segment(segment.blob);
    const auto frames =
        bytes ? parse_frames(*bytes) : Result<std::vector<Frame>>(fail(bytes.error()));
    const auto partition_id = duplicates.back().partition_id;
    do {
        const auto& duplicate = duplicates.back();
        const auto index =
            static_cast<std::size_t>(duplicate.original.value() - segment.base.value());
        if (frames && index < frames->size()) {
            results_[duplicate.item].message_id = (*frames)[index].message_id;
        }
        duplicates.pop_back();
    } while (!duplicates.empty() && duplicates.back().partition_id == partition_id &&
             duplicates.back().original >= segment.base);
}

void PushJob::respond() {
    for (std::size_t i = 0; i < results_.size(); ++i) {
        // An id that is repeated inside the request shares the result of its first item.
        if (const auto leader = layout_.slots[i].leader; leader != i) {
            results_[i] = results_[leader];
            if (results_[i].status == PushStatus::queued) {
                results_[i].status = PushStatus::duplicate;
            }
        }
        results_[i].transaction_id = std::move(request_.items[i].transaction_id);
    }
    count();
    respond_(std::move(results_));
}

void PushJob::count() const {
    auto& counters = context_.activity.push;
    std::map<std::string_view, std::uint64_t> stored; ///< by queue
    std::uint64_t messages = 0, duplicates = 0, failed = 0;
    for (std::size_t i = 0; i < results_.size(); ++i) {
        auto& of_queue = stored[request_.items[i].queue];
        switch (results_[i].status) {
        case PushStatus::queued:
        case PushStatus::buffered:
            ++of_queue;
            ++messages;
            break;
        case PushStatus::duplicate:
            ++duplicates;
            break;
        case PushStatus::failed:
        case PushStatus::error:
            ++failed;
            break;
        }
    }
    counters.messages.add(messages);
    counters.duplicates.add(duplicates);
    counters.failed.add(failed);
    for (const auto& [queue, count] : stored) {
        context_.activity.count(tenant(), queue, {.push_requests = 1, .push_messages = count});
    }
}

} // namespace queen::broker
