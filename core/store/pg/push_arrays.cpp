#include "store/pg/push_arrays.hpp"

#include "store/pg/asker.hpp"

namespace queen::store {
namespace {

/// Ascending offsets as the text of an int8multirange, such as "{[3,5],[9,9]}".
std::string multirange(const std::vector<Offset>& offsets) {
    std::string text = "{";
    for (std::size_t i = 0; i < offsets.size(); ++i) {
        text.append(i == 0 ? "[" : ",[").append(std::to_string(offsets[i].value()));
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
        const auto range =
            segment.verified.value_or(VerifiedRange{}); // no partition has the id of zeros
        arrays.range_ids_.push_back(range.partition_id);
        arrays.range_from_.push_back(range.from.value());
        arrays.range_upto_.push_back(range.upto.value());
        arrays.range_at_.push_back(range.at);
        arrays.suspects_.push_back(segment.verified ? multirange(range.suspects) : "");
        arrays.encrypted_.push_back(segment.encrypted);
    }
    return arrays;
}

void PushArrays::add_segments(Parameters& parameters) const {
    parameters.text_array(queues_).text_array(partitions_).int4_array(counts_);
    const std::vector<std::int64_t> verified(counts_.size(), -1);
    parameters.bytea_array(hashes_).int8_array(verified).bytea_array(blobs_);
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
