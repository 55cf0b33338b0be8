// A message's headers, which are a JSON object, and its carried options. Both are stored with its
// payload.
//
// The headers follow the payload as JSON white space, two bits in each character. The result is
// still the payload's JSON text, so segments, timers, dead letters, the spool and encryption carry
// headers without knowing it.
//
// The options are the first member of that object, and a line break follows them:
// {"queen.job":{"taskName":"t"}\n,"own":1}.
#pragma once
#include <string>
#include <string_view>

namespace queen {

/// The stored form of a payload, its headers and its options.
/// @param headers a JSON object without white space around it, or "" for none
/// @param options see JobFields::members()
std::string attach_headers(std::string_view payload, std::string_view headers,
                           std::string_view options = {});

struct Content {
    std::string_view payload; ///< points into the stored form
    std::string headers;      ///< a valid JSON object, or "" for none
    std::string options{};    ///< a producer may have forged them; read them as JobFields
    bool wrapped = false;     ///< it had options, perhaps empty ones
};

/// Reverses attach_headers(). Other white space at the end remains part of the payload.
Content detach_headers(std::string_view stored);
/// Moves the options, if there are any, from the headers to their own field.
void split_options(Content& content);

} // namespace queen
