#include "broker/push/originals.hpp"

#include "base/await.hpp"
#include "model/segment.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <map>
#include <unordered_map>

namespace queen::broker {
namespace {

using namespace store;

struct TakenId {
    Tenant tenant;
    Text queue, timer_key, job_id;
};
struct FirstJob {
    std::optional<std::string> task, partition;
};
const Query<std::vector<FirstJob>(std::vector<TakenId>)> kFirstJobs{
    "first_jobs",
    "select * from queen.first_jobs_v1($1, $2, $3, $4)",
    {.lane = Lane::push, .repeat = Repeat::once}};

bool names_task(const Duplicate& duplicate) {
    return !duplicate.item->job.task.empty();
}

Original original_of(const PushItem& item, const FirstJob& first) {
    const bool is_of_other_key = first.task && item.job.id == item.transaction_id &&
                                 first.partition && *first.partition != item.partition;
    return {.task = first.task.value_or(""),
            .other_partition = is_of_other_key ? *first.partition : ""};
}

} // namespace

std::vector<OriginalPlace> original_places(const PushSegment& sent, const PushOutcome& outcome) {
    std::vector<OriginalPlace> places(outcome.repeats.size());
    for (std::size_t i = 0; i < places.size(); ++i) {
        if (const Offset first = outcome.repeats[i].first; first >= Offset{0}) {
            places[i].message = Segments::Position{outcome.partition_id, first};
        }
    }
    std::unordered_map<std::string_view, std::string_view> takers; ///< their tasks, by job id
    for (const JobFrame& job : sent.jobs) {
        const auto frame = static_cast<std::uint32_t>(job.frame);
        const auto repeat =
            std::ranges::lower_bound(outcome.repeats, frame, {}, &PushOutcome::Repeat::frame);
        if (repeat == outcome.repeats.end() || repeat->frame != frame) {
            takers.emplace(job.job_id, job.task);
        } else if (const auto taker = takers.find(job.job_id);
                   taker != takers.end() && repeat->first < Offset{0}) {
            places[static_cast<std::size_t>(repeat - outcome.repeats.begin())].rival_task =
                taker->second;
        }
    }
    return places;
}

void set_original(PushItemResult& result, Result<Original> original) {
    if (original) {
        result.message_id = original->message_id;
        result.first_task = std::move(original->task);
        result.first_partition = std::move(original->other_partition);
    } else {
        result = {.error = std::move(original.error().message), .cause = original.error().code};
    }
}

Task<std::vector<Result<Original>>> Originals::find(std::span<const Duplicate> duplicates) {
    Found found(duplicates.size());
    std::map<Uuid, std::vector<std::size_t>> by_partition;
    for (std::size_t i = 0; i < duplicates.size(); ++i) {
        if (const auto& message = duplicates[i].place.message) {
            by_partition[message->partition_id].push_back(i);
        }
    }
    std::vector<Task<>> reads;
    reads.reserve(by_partition.size());
    for (auto& entry : by_partition) {
        reads.push_back(read_messages(duplicates, std::move(entry.second), found));
    }
    if (!reads.empty()) {
        co_await when_all(std::move(reads));
    }
    co_await read_tasks(duplicates, found);
    co_return found;
}

/// Reads the segments of one partition, from the newest to the oldest.
Task<> Originals::read_messages(std::span<const Duplicate> duplicates,
                                std::vector<std::size_t> wanted, Found& found) {
    const auto position = [duplicates](std::size_t i) {
        return duplicates[i].place.message.value();
    };
    std::ranges::sort(wanted, {}, [&](std::size_t i) { return position(i).offset; });
    while (!wanted.empty()) {
        const Segments::Position last = position(wanted.back());
        const auto read = co_await segments_.at(last.partition_id, last.offset);
        if (!read) {
            for (const std::size_t i : wanted) {
                if (names_task(duplicates[i])) {
                    found[i] = fail(read.error());
                }
            }
        }
        if (!read || !*read) {
            co_return; // retention deletes older segments first
        }
        const StoredSegment& segment = **read;
        const auto decoded = decode_segment(segment.blob);
        do {
            const std::size_t i = wanted.back();
            const auto index = position(i).offset.value() - segment.base.value();
            if (const Frame* frame =
                    decoded ? (*decoded)->at(static_cast<std::size_t>(index)) : nullptr) {
                found[i] = Original{frame->message_id,
                                    names_task(duplicates[i]) ? task_of(*frame, cipher_) : ""};
            }
            wanted.pop_back();
        } while (!wanted.empty() && position(wanted.back()).offset >= segment.base);
    }
}

/// Asks the database for the tasks that no message has named. The key of a debounced call is not an
/// id: only a resend of that call is its duplicate.
Task<> Originals::read_tasks(std::span<const Duplicate> duplicates, Found& found) {
    std::vector<std::size_t> asked;
    std::vector<TakenId> ids;
    for (std::size_t i = 0; i < duplicates.size(); ++i) {
        const auto& [tenant, item, place] = duplicates[i];
        if (!names_task(duplicates[i]) || place.message || !item->debounce.key.empty()) {
            continue;
        }
        if (place.rival_task) {
            found[i] = Original{.task = *place.rival_task};
        } else {
            asked.push_back(i);
            ids.push_back({tenant, item->queue, place.timer_key, item->job.id});
        }
    }
    if (asked.empty()) {
        co_return;
    }
    const auto firsts = co_await database_.run(kFirstJobs(ids).owned_by(ids.front().tenant.text));
    for (std::size_t n = 0; n < asked.size(); ++n) {
        found[asked[n]] = firsts.transform(
            [&](const auto& all) { return original_of(*duplicates[asked[n]].item, all.at(n)); });
    }
}

} // namespace queen::broker
