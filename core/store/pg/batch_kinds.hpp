// The statements that concurrent calls share. CallbackBatcher describes the members.
#pragma once
#include "store/pg/asker.hpp"

#include <span>

namespace queen::store {

/// Pops whose candidates come from a source (log_claim_v1).
struct ListClaims {
    struct Request {
        PopArgs args;
        std::vector<std::string> partitions; ///< distinct, at least one
    };
    using Outcome = PopResult;
    static constexpr Lane kLane = Lane::pop;
    static constexpr Repeat kRepeat = Repeat::never;
    /// Candidates. Each may need an advisory lock to create its cursor.
    static constexpr std::size_t kMaxWeight = 256;

    static std::size_t weight(const Request& request) { return request.partitions.size(); }
    static Result<Rows> run(Session& session, std::span<const Request> requests);
    static Result<std::vector<std::optional<Outcome>>> decode(const Rows& rows,
                                                              std::span<const Request> requests);
};

/// Pops that name their partition. The metrics count them under a statement name of their own.
struct PinnedClaims : ListClaims {
    static Result<Rows> run(Session& session, std::span<const Request> requests);
};

/// Acks of whole batches (log_ack_batches_v1).
struct BatchAcks {
    struct Request {
        std::string tenant;
        std::vector<PositionAck> acks;
    };
    using Outcome = std::vector<PositionAckOutcome>;
    static constexpr Lane kLane = Lane::ack;
    static constexpr Repeat kRepeat = Repeat::never;
    static constexpr std::size_t kMaxWeight = 512;

    static std::size_t weight(const Request& request) { return request.acks.size(); }
    static Result<Rows> run(Session& session, std::span<const Request> requests);
    static Result<std::vector<std::optional<Outcome>>> decode(const Rows& rows,
                                                              std::span<const Request> requests);
};

/// Reads of single segments, for duplicates and dead letters (log_segments_at_v1).
struct SegmentReads {
    struct Request {
        Uuid partition_id;
        Offset offset;
    };
    using Outcome = std::optional<StoredSegment>;
    static constexpr Lane kLane = Lane::push;
    static constexpr Repeat kRepeat = Repeat::once;
    static constexpr std::size_t kMaxWeight = 16;

    static std::size_t weight(const Request&) { return 1; }
    static Result<Rows> run(Session& session, std::span<const Request> requests);
    static Result<std::vector<std::optional<Outcome>>> decode(const Rows& rows,
                                                              std::span<const Request> requests);
};

} // namespace queen::store
