#pragma once
#include "broker/push/push_types.hpp"
#include "model/encryption.hpp"
#include "model/hash.hpp"
#include "model/job_fields.hpp"
#include "model/uuid7.hpp"

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::broker {

/// One message to store. The caller has validated its names and ids.
struct PushItem {
    std::string queue;
    std::string partition;
    std::string transaction_id;         ///< empty: the message id is used
    std::string_view payload;           ///< points into the request, which outlives the item
    Uuid trace_id{};                    ///< optional; only transactions set it
    std::string_view producer_sub{};    ///< the subject of the request's token, never from its body
    Uuid message_id{};                  ///< unknown: the broker generates one
    bool always_encrypt = false;        ///< even if the queue is not encrypted; needs a key
    std::string_view headers{};         ///< a JSON object, held like the payload; empty for none
    std::chrono::milliseconds delay{0}; ///< only for push(); see delayed_push.hpp
    bool deduplicate = false;           ///< a delayed message cannot be scheduled twice
    JobFields job{};
    Debounce debounce{};
    std::optional<WallTime> at{}; ///< in place of `delay`
    /// When its request was first sent. Without it, a job never takes an id; see freed_ids.hpp.
    std::optional<SteadyTime> first_sent{};

    /// The payload with its headers and options, which `buffer` holds if there are any.
    /// @param all includes the options that the database keeps in its rows
    std::string_view content(std::string& buffer, bool all = false) const;
};

/// The messages of one request with their ids, grouped by the partition that they go to.
struct PushLayout {
    struct Slot {
        Uuid message_id;
        std::size_t leader; ///< first item of the request with the same queue, partition and id
        TxnHash hash;
        bool generated = false; ///< the transaction id was generated for this layout
    };
    /// The items of one (queue, partition), in request order, without repeats.
    struct Group {
        std::string queue;
        std::string partition;
        std::vector<std::size_t> items;
    };
    std::vector<Slot> slots;   ///< by item
    std::vector<Group> groups; ///< in the order in which the request names them
};

/// Generates the missing message ids and transaction ids, and groups the items by partition.
PushLayout lay_out(std::vector<PushItem>& items, Uuid7& ids);

/// Packs messages into segments, for pushes and transactions.
/// @thread any
class SegmentPacker {
public:
    /// @param cipher null: the broker has no key; outlives the packer
    explicit SegmentPacker(int zstd_level, const Cipher* cipher = nullptr)
        : zstd_level_(zstd_level), cipher_(cipher) {}
    /// @param group of `layout`, which is of `items`
    /// @param encrypted encrypt each payload and mark its frame; needs a key
    PushSegment pack(const std::string& tenant, const PushLayout::Group& group,
                     const std::vector<PushItem>& items, const PushLayout& layout,
                     bool encrypted = false) const;

    /// One request's messages for a partition.
    struct Part {
        const PushLayout::Group& group;
        const std::vector<PushItem>& items;
        const PushLayout& layout;
    };
    /// Packs several requests' messages for one partition, in order. `parts` is not empty.
    PushSegment pack(const std::string& tenant, std::span<const Part> parts, bool encrypted) const;

private:
    int zstd_level_;
    const Cipher* cipher_;
};

/// Identifies a partition by its names.
std::string partition_key(std::string_view tenant, std::string_view queue,
                          std::string_view partition);

} // namespace queen::broker
