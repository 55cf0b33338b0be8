// The spool file format. A file is a sequence of records, one per push request. Numbers are
// little-endian and checksums are XXH3-64.
//
//   header  "\xffQS1", u32 body length, u64 body checksum, u64 checksum of these 16 bytes
//   body    tenant NUL, (queue NUL partition NUL) per message, NUL, one frame per message
//
// The reader skips damage by searching for the next header. Names and payloads are UTF-8, which
// never contains 0xff, so a producer cannot hide a record inside a message.
#pragma once
#include "model/frame.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::spool {

/// A broker with a key encrypts every spooled payload. If the queue is encrypted, it first puts
/// this character before the payload, so that replay never stores the message as plaintext. No
/// payload starts with white space, and a broker that does not know the mark still reads valid
/// JSON.
inline constexpr char kEncryptedQueueMark = ' ';

/// A spooled message. All strings are views.
struct Message {
    std::string_view tenant, queue, partition;
    Frame frame;
};

/// @param messages at least one, all of one tenant, with validated names and ids
std::string encode_record(std::span<const Message> messages);

/// Prepends the header to a record body.
std::string with_header(std::string_view body);

struct Contents {
    std::vector<Message> messages; ///< of all intact records, in order
    bool torn = false;             ///< the file ends in an incomplete write
    bool damaged = false;          ///< other bytes were skipped, so messages may be missing
};

/// The result refers to `file`.
Contents decode_file(std::string_view file);

} // namespace queen::spool
