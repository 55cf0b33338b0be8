// A message's headers: a JSON object that is stored with its payload.
//
// The headers follow the payload as JSON white space, two bits in each character. The result is
// still the payload's JSON text, so segments, timers, dead letters, the spool and encryption carry
// headers without knowing it, and a broker of an earlier release delivers the payload unharmed.
// Such a broker would take a new frame field for damage, and skip the segment under autoAck.
#pragma once
#include <string>
#include <string_view>

namespace queen {

/// The stored form of a payload and its headers.
/// @param headers a JSON object without white space around it, or "" for none
std::string attach_headers(std::string_view payload, std::string_view headers);

struct Content {
    std::string_view payload; ///< points into the stored form
    std::string headers;      ///< a valid JSON object, or "" for none
};

/// Reverses attach_headers(). Other white space at the end remains part of the payload.
Content detach_headers(std::string_view stored);

} // namespace queen
