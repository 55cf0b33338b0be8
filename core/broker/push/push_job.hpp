#pragma once
#include "broker/push/push.hpp"

#include <atomic>

namespace queen::broker {

/// One push request, from its arrival to its response. Its messages form one group per partition.
/// The groups are stored independently, and the response is sent when the last one has finished.
///
/// Locks: none. Different groups may be used by different threads, each by one at a time.
class PushJob : public std::enable_shared_from_this<PushJob> {
public:
    struct Context {
        Store& store;
        const Clock& clock;
        std::chrono::milliseconds wait; ///< for a database connection
        metrics::Activity& activity;
    };
    using Respond = std::function<void(std::vector<PushItemResult>)>;

    PushJob(Context context, PushRequest request, Uuid7& ids, Respond respond);

    const std::string& tenant() const noexcept { return request_.tenant; }
    SteadyTime arrived() const noexcept { return arrived_; }
    std::size_t groups() const noexcept { return layout_.groups.size(); }
    /// The group's messages that are not known to be duplicates.
    SegmentPacker::Part messages(std::size_t group) const {
        return {layout_.groups[group], request_.items, layout_};
    }

    void set_stored(std::size_t group, Offset base);
    void set_failed(std::size_t group, const Error& error);
    /// Takes duplicates out of the group. Its first message was frame `first_frame` of the segment.
    void set_duplicates(std::size_t group, std::size_t first_frame, const PushOutcome& outcome);
    /// Called once for each group, when its result is final.
    void finish(std::size_t group);

private:
    /// A duplicate is reported with the id of the original message, which has to be read.
    struct Duplicate {
        Uuid partition_id;
        Offset original;
        std::size_t item;
        friend auto operator<=>(const Duplicate&, const Duplicate&) = default;
    };

    void read_original_ids(std::size_t group);
    void take_ids(std::vector<Duplicate>& duplicates, const StoredSegment& segment);
    void respond();
    void count() const;

    const Context context_;
    const SteadyTime arrived_;
    PushRequest request_;
    Respond respond_;
    PushLayout layout_;
    std::vector<PushItemResult> results_;
    std::vector<std::vector<Duplicate>> duplicates_; ///< by group
    std::atomic<std::size_t> unfinished_;
};

} // namespace queen::broker
