#pragma once
#include "ports/store.hpp"
#include "store/pool/parameters.hpp"

#include <string_view>
#include <vector>

namespace queen::store {

/// Segments as the parallel arrays that procedures take them in. Keeps views into the segments,
/// which outlive the statement.
class PushArrays {
public:
    /// @errors invalid_argument: a tenant is no uuid
    static Result<PushArrays> of(const std::vector<PushSegment>& segments);

    /// queues, partitions, counts, hashes, verified, blobs
    void add_segments(Parameters& parameters) const;
    /// The arrays of log_append_v1.
    void add_for_append(Parameters& parameters) const;
    /// whether each is encrypted
    void add_forms(Parameters& parameters) const;
    /// partitions, from, upto, at
    void add_ranges(Parameters& parameters) const;
    void add_suspects(Parameters& parameters) const;

private:
    std::vector<std::string_view> queues_, partitions_, hashes_, blobs_;
    std::vector<std::int32_t> counts_;
    std::vector<std::int64_t> range_from_, range_upto_, verified_;
    std::vector<Uuid> tenants_, range_ids_;
    std::vector<WallTime> range_at_;
    std::vector<std::string> suspects_;
    std::vector<bool> encrypted_;
};

/// Dead letters that an ack or a transaction brings, as parallel arrays. Keeps views into them.
class LetterArrays {
public:
    void add(const Letter& letter);
    /// offsets, ids, transaction ids, traces, producers, payloads, encrypted, times
    void add_to(Parameters& parameters) const;

private:
    std::vector<std::int64_t> offsets_;
    std::vector<Uuid> ids_, traces_;
    std::vector<std::string_view> txns_, producers_, payloads_;
    std::vector<bool> encrypted_;
    std::vector<WallTime> times_;
};

/// The word of a status, as procedures know it.
std::string_view status_text(AckStatus status);

} // namespace queen::store
