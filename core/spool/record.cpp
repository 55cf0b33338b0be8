#include "spool/record.hpp"

#include "base/assert.hpp"

#include <boost/endian/buffers.hpp>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <limits>

namespace queen::spool {
namespace {

constexpr std::string_view kMagic = "\xffQS1";

struct Header {
    std::array<char, kMagic.size()> magic;
    boost::endian::little_uint32_buf_t length;
    boost::endian::little_uint64_buf_t body_checksum;
    /// Without it, a damaged length would look like a torn write and hide all later records.
    boost::endian::little_uint64_buf_t checksum;
};
static_assert(sizeof(Header) == 24);

std::uint64_t checksum_of(std::string_view body) {
    return XXH3_64bits(body.data(), body.size());
}

std::uint64_t checksum_of(const Header& header) {
    return XXH3_64bits(&header, offsetof(Header, checksum));
}

std::string_view take_name(std::string_view& body) {
    const auto name = body.substr(0, body.find('\0'));
    body.remove_prefix(std::min(name.size() + 1, body.size()));
    return name;
}

/// Appends all messages of the body, or none if it is malformed.
bool decode_body(std::string_view body, std::vector<Message>& messages) {
    const auto first = messages.size();
    const auto tenant = take_name(body);
    for (auto queue = take_name(body); !queue.empty(); queue = take_name(body)) {
        messages.push_back({tenant, queue, take_name(body), {}});
    }
    const auto frames = parse_frames(body);
    if (!frames || frames->size() != messages.size() - first) {
        messages.resize(first);
        return false;
    }
    for (std::size_t i = 0; i < frames->size(); ++i) {
        messages[first + i].frame = (*frames)[i];
    }
    return true;
}

} // namespace

std::string encode_record(std::span<const Message> messages) {
    std::string body(messages.front().tenant);
    body += '\0';
    for (const Message& message : messages) {
        body.append(message.queue).append(1, '\0').append(message.partition).append(1, '\0');
    }
    body += '\0';
    for (const Message& message : messages) {
        const auto appended = append_frame(body, message.frame);
        QUEEN_ASSERT(appended.has_value(), "id lengths are validated with the request");
    }
    return with_header(body);
}

std::string with_header(std::string_view body) {
    QUEEN_ASSERT(body.size() <= std::numeric_limits<std::uint32_t>::max(),
                 "the spool rejects larger requests");
    Header header{};
    kMagic.copy(header.magic.data(), kMagic.size());
    header.length = static_cast<std::uint32_t>(body.size());
    header.body_checksum = checksum_of(body);
    header.checksum = checksum_of(header);
    std::string record(reinterpret_cast<const char*>(&header), sizeof header);
    record += body;
    return record;
}

Contents decode_file(std::string_view file) {
    Contents contents;
    // After a power failure, a file system may show unwritten blocks as zeros.
    while (file.size() >= sizeof(Header) && file.find_first_not_of('\0') != file.npos) {
        Header header{};
        std::memcpy(&header, file.data(), sizeof header);
        if (!file.starts_with(kMagic) || header.checksum.value() != checksum_of(header)) {
            contents.damaged = true;
            file.remove_prefix(std::min(file.find(kMagic, 1), file.size()));
            continue;
        }
        const auto body = file.substr(sizeof header, header.length.value());
        if (body.size() < header.length.value()) {
            break;
        }
        if (header.body_checksum.value() != checksum_of(body) ||
            !decode_body(body, contents.messages)) {
            contents.damaged = true;
        }
        file.remove_prefix(sizeof header + body.size());
    }
    contents.torn = !file.empty();
    return contents;
}

} // namespace queen::spool
