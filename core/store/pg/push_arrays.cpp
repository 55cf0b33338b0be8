#include "store/pg/push_arrays.hpp"

#include "store/pg/asker.hpp"

namespace queen::store {
namespace {

/// Values of p_verified in log_append_v1.
constexpr std::int64_t kCheckAll = -1, kGeneratedIds = -2;

/// The suspects as the text of an int8multirange, such as "{[3,5],[9,9]}". The negative offsets
/// stand for a full cache.
std::string suspects_text(const VerifiedRange& range) {
    const auto& offsets = range.suspects;
    std::string text = range.cache_full ? "{(,0)" : "{";
    for (std::size_t i = 0; i < offsets.size(); ++i) {
        text.append(text.size() == 1 ? "[" : ",[").append(std::to_string(offsets[i].value()));
        while (i + 1 < offsets.size() && offsets[i + 1].value() == offsets[i].value() + 1) {
            ++i;
        }
        text.append(",").append(std::to_string(offsets[i].value())).append("]");
    }
    return text + '}';
}

} // namespace

std::string_view status_text(AckStatus status) {
    switch (status) {
    case AckStatus::completed:
        return "completed";
    case AckStatus::failed:
        return "failed";
    case AckStatus::retry:
        return "retry";
    case AckStatus::dlq:
        return "dlq";
    }
    return "failed"; // a number outside the enum
}

Result<PushArrays> PushArrays::of(const std::vector<PushSegment>& segments) {
    PushArrays arrays;
    for (const PushSegment& segment : segments) {
        const auto tenant = tenant_id(segment.tenant);
        if (!tenant) {
            return fail(tenant.error());
        }
        arrays.tenants_.push_back(*tenant);
        arrays.queues_.push_back(segment.queue);
        arrays.partitions_.push_back(segment.partition);
        arrays.counts_.push_back(static_cast<std::int32_t>(segment.count));
        arrays.hashes_.push_back(segment.hashes);
        arrays.blobs_.push_back(segment.blob);
        // No partition has the id of zeros.
        const auto range = segment.verified.value_or(VerifiedRange{.cache_full = true});
        arrays.verified_.push_back(segment.generated_ids ? kGeneratedIds : kCheckAll);
        arrays.range_ids_.push_back(range.partition_id);
        arrays.range_from_.push_back(range.from.value());
        arrays.range_upto_.push_back(range.upto.value());
        arrays.range_at_.push_back(range.at);
        arrays.suspects_.push_back(suspects_text(range));
        arrays.encrypted_.push_back(segment.encrypted);
    }
    return arrays;
}

void PushArrays::add_segments(Parameters& parameters) const {
    parameters.text_array(queues_).text_array(partitions_).int4_array(counts_);
    parameters.bytea_array(hashes_).int8_array(verified_).bytea_array(blobs_);
}

void PushArrays::add_forms(Parameters& parameters) const {
    parameters.boolean_array(encrypted_);
}

void PushArrays::add_for_append(Parameters& parameters) const {
    parameters.uuid_array(tenants_).text_array(queues_).text_array(partitions_);
    parameters.bytea_array(hashes_).bytea_array(blobs_);
    add_forms(parameters);
    add_ranges(parameters);
    add_suspects(parameters);
    parameters.int8_array(verified_);
}

void PushArrays::add_suspects(Parameters& parameters) const {
    parameters.text_array(std::vector<std::string_view>(suspects_.begin(), suspects_.end()));
}

void PushArrays::add_ranges(Parameters& parameters) const {
    parameters.uuid_array(range_ids_).int8_array(range_from_).int8_array(range_upto_);
    parameters.timestamptz_array(range_at_);
}

void LetterArrays::add(const Letter& letter) {
    offsets_.push_back(letter.offset.value());
    ids_.push_back(letter.message_id);
    txns_.push_back(letter.transaction_id);
    traces_.push_back(letter.trace_id);
    producers_.push_back(letter.producer_sub);
    payloads_.push_back(letter.payload);
    encrypted_.push_back(letter.encrypted);
    times_.push_back(letter.created_at);
}

void LetterArrays::add_to(Parameters& parameters) const {
    parameters.int8_array(offsets_).uuid_array(ids_).text_array(txns_).uuid_array(traces_);
    parameters.text_array(producers_).bytea_array(payloads_).boolean_array(encrypted_);
    parameters.timestamptz_array(times_);
}

} // namespace queen::store
