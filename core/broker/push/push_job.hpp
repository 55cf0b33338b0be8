#pragma once
#include "broker/push/originals.hpp"

#include <atomic>

namespace queen::broker {

/// The state of one push request. Its messages form one group per partition, and the groups are
/// stored independently.
///
/// Locks: none. Different groups may be used by different threads, each by one at a time.
class PushJob {
public:
    PushJob(PushRequest& request, Uuid7& ids, SteadyTime arrived);

    const std::string& tenant() const noexcept { return request_.tenant; }
    SteadyTime arrived() const noexcept { return arrived_; }
    std::size_t groups() const noexcept { return layout_.groups.size(); }
    /// The group's messages that are not known to be duplicates.
    SegmentPacker::Part messages(std::size_t group) const {
        return {layout_.groups[group], request_.items, layout_};
    }

    void set_stored(std::size_t group, Offset base, WallTime created_at);
    void set_failed(std::size_t group, const Error& error);
    /// Takes duplicates out of the group. Its first message was frame `first_frame` of the segment.
    /// @param places see original_places()
    void set_duplicates(std::size_t group, std::size_t first_frame, const PushOutcome& outcome,
                        std::span<const OriginalPlace> places);
    /// Called once for each group, when its result is final. @return whether it was the last
    bool finish_group() { return --unfinished_ == 0; }

    bool has_duplicates() const;
    /// Gives each duplicate the message id and the task of its original.
    Task<> read_originals(Originals& originals);
    PushResults take_results();

private:
    const SteadyTime arrived_;
    PushRequest& request_;
    PushLayout layout_;
    PushResults results_;
    std::vector<std::vector<Duplicate>> duplicates_; ///< by group
    std::atomic<std::size_t> unfinished_;
};

} // namespace queen::broker
