#include "queenctl/format_check.hpp"

#include "queenctl/csv_reader.hpp"

#include <Poco/StringTokenizer.h>

#include <algorithm>
#include <ostream>
#include <utility>

namespace queen::ctl {
namespace {

/// Column names are short and contain no times or JSON, unlike the pieces of a log line.
bool looks_like_header(std::string_view line, char delimiter) {
    constexpr std::size_t kLongestName = 40; // a guess
    const Poco::StringTokenizer names(std::string(line), std::string(1, delimiter));
    return std::ranges::all_of(names, [](const std::string& name) {
        return name.size() <= kLongestName && name.find_first_of(":{[") == name.npos;
    });
}

} // namespace

void FormatCheck::check(std::string_view line, const Message& message) {
    if (!enabled_) {
        return;
    }
    ++messages_;
    const char first = line[line.find_first_not_of(" \t")];
    const char last = line[line.find_last_not_of(" \t")];
    if (message.payload == line) {
        has_object_ = has_object_ || first == '{';
        if (messages_ == 1 && first == '[') {
            first_array_ = message.line;
        }
    } else if (first_string_ == 0) {
        first_string_ = message.line;
        if ((first == '{' || first == '[') && (last == '{' || last == '[' || last == ',')) {
            warn(first_string_,
                 "seems to start one JSON document, but each line becomes a message; convert "
                 "the input with `jq -c .`");
        }
    }
    if (has_object_ && first_string_ != 0) {
        warn(first_string_,
             "is not valid JSON, unlike other lines; such lines are sent as strings");
    } else if (guess_format_) {
        check_csv(line, message);
    }
}

void FormatCheck::check_csv(std::string_view line, const Message& message) {
    if (messages_ == 1 && message.payload != line) {
        if (const auto delimiter = detect_delimiter(line);
            delimiter && looks_like_header(line, *delimiter)) {
            header_delimiter_ = delimiter;
        }
    } else if (messages_ == 2 && header_delimiter_ && line.find(*header_delimiter_) != line.npos) {
        warn(first_string_, "seems to be a CSV header, but each line becomes a message; use "
                            "--format csv, or --format lines to hide this warning");
    }
}

void FormatCheck::finish() {
    if (guess_format_ && messages_ == 1 && first_array_ != 0) {
        warn(first_array_, "is a JSON array and becomes one message; for one message per element, "
                           "convert the input with `jq -c '.[]'`");
    }
}

void FormatCheck::warn(std::int64_t line, std::string_view text) {
    if (std::exchange(enabled_, false)) {
        err_ << "warning: line " << line << " " << text << "\n";
    }
}

} // namespace queen::ctl
