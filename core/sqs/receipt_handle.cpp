#include "sqs/receipt_handle.hpp"

#include "base/text/base64.hpp"
#include "sqs/protocol/digest.hpp"

#include <boost/endian/buffers.hpp>

#include <cstring>

namespace queen::sqs {
namespace {

/// The version comes first, so that no handle starts with a hyphen and looks like a flag.
struct Fields {
    std::uint8_t version;
    Uuid partition_id, lease_id;
    boost::endian::big_int64_buf_t offset;
    boost::endian::big_uint32_buf_t received_at;
};
static_assert(sizeof(Fields) == 45);

constexpr std::uint8_t kVersion = 1;
constexpr std::size_t kDigestBytes = 15;

/// The input has a fixed length, so a keyed hash is as good as an HMAC.
std::string digest_of(std::string_view fields, const Uuid& queue_id) {
    return sha256(std::string(queue_id.bytes.begin(), queue_id.bytes.end()).append(fields))
        .substr(0, kDigestBytes);
}

} // namespace

std::string encode_receipt(const Receipt& receipt, const Uuid& queue_id) {
    Fields fields{kVersion, receipt.partition_id, receipt.lease_id, {}, {}};
    fields.offset = receipt.offset.value();
    fields.received_at = static_cast<std::uint32_t>(receipt.received_at.count());
    const std::string bytes(reinterpret_cast<const char*>(&fields), sizeof fields);
    return to_base64url(bytes + digest_of(bytes, queue_id));
}

std::optional<Receipt> decode_receipt(std::string_view handle, const Uuid& queue_id) {
    const std::string decoded = from_base64url(handle).value_or("");
    const std::string_view bytes = decoded;
    Fields fields{};
    if (bytes.size() != sizeof fields + kDigestBytes ||
        !equal_in_constant_time(bytes.substr(sizeof fields),
                                digest_of(bytes.substr(0, sizeof fields), queue_id))) {
        return std::nullopt;
    }
    std::memcpy(&fields, bytes.data(), sizeof fields);
    if (fields.version != kVersion || fields.offset.value() < 0) {
        return std::nullopt;
    }
    return Receipt{fields.partition_id, Offset{fields.offset.value()}, fields.lease_id,
                   std::chrono::seconds(fields.received_at.value())};
}

} // namespace queen::sqs
