#pragma once
#include "queenctl/messages.hpp"

#include <iosfwd>

namespace queen::ctl {

/// Warns once if input that is read line by line seems to have another format.
/// @thread one
class FormatCheck {
public:
    /// @param guess_format also warn about CSV and about a single JSON array
    FormatCheck(std::ostream& err, bool enabled, bool guess_format)
        : err_(err), enabled_(enabled), guess_format_(guess_format) {}

    /// @param line not blank
    void check(std::string_view line, const Message& message);
    /// Call it at the end of the input.
    void finish();

private:
    void check_csv(std::string_view line, const Message& message);
    void warn(std::int64_t line, std::string_view text);

    std::ostream& err_;
    bool enabled_;
    const bool guess_format_;
    std::int64_t messages_ = 0;
    bool has_object_ = false;
    std::optional<char> header_delimiter_; ///< if the first message looks like a CSV header
    std::int64_t first_string_ = 0, first_array_ = 0; ///< line numbers; 0: none
};

} // namespace queen::ctl
