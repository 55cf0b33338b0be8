#include "broker/enqueue/conflicts.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

struct Rejection {
    std::int64_t row;
    std::optional<Text> first_task, other_partition;
    Bytea payload; ///< empty unless the first job has another task or partition
    bool encrypted;
};
const Query<std::int64_t(std::vector<Rejection>)> kReject{
    "staged_reject",
    "select queen.log_staged_reject_v1($1, $2, $3, $4, $5)",
    {.lane = Lane::push, .growth = Growth::data}};

} // namespace

Task<Result<std::int64_t>> reject_duplicates(Database& database, Originals& originals,
                                             const Cipher* cipher,
                                             std::span<const StagedDuplicate> staged) {
    std::vector<Duplicate> duplicates;
    duplicates.reserve(staged.size());
    std::vector<RepeatedId> repeats;
    for (const StagedDuplicate& one : staged) {
        duplicates.push_back({one.tenant, &one.item, one.place});
        repeats.push_back(
            {one.tenant, &one.item, one.place.message ? one.place.message->offset : Offset{-1}});
    }
    QUEEN_TRY(const auto freed, free_ids(database, repeats));
    if (!freed.empty()) { // all rows stay staged, and the next round sends them again
        co_return 0;
    }
    const auto found = co_await originals.find(duplicates);
    std::vector<std::string> payloads(staged.size());
    std::vector<Rejection> rejections;
    for (std::size_t i = 0; i < staged.size(); ++i) {
        if (!found[i]) {
            co_return fail(found[i].error());
        }
        const std::string& first_task = found[i]->task;
        const std::string& other_partition = found[i]->other_partition;
        if ((!first_task.empty() && first_task != staged[i].item.job.task) ||
            !other_partition.empty()) {
            std::string buffer;
            const std::string_view content = staged[i].item.content(buffer);
            payloads[i] = staged[i].encrypted ? cipher->seal(content) : std::string(content);
        }
        rejections.push_back({staged[i].row, unless_empty(first_task),
                              unless_empty(other_partition), payloads[i], staged[i].encrypted});
    }
    co_return co_await database.run(kReject(rejections).owned_by("relay"));
}

} // namespace queen::broker
