#pragma once
#include "base/result.hpp"

#include <csv.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::ctl {

/// Converts CSV with a header to JSON objects whose values are strings. It is fed line by line, so
/// that a pipe is not held up. Rows without values and repetitions of the header are skipped.
/// @thread one
class CsvReader {
public:
    struct Row {
        std::int64_t line;        ///< where the row starts
        Result<std::string> json; ///< or why this row is invalid
    };

    /// @param delimiter by default from a `sep=` line or from the header
    explicit CsvReader(std::optional<char> delimiter);
    ~CsvReader();
    CsvReader(const CsvReader&) = delete;
    CsvReader& operator=(const CsvReader&) = delete;

    /// @param text one line without its line break
    /// @return the row that this line completes, if any
    /// @errors invalid_argument if the rest of the input cannot be read reliably
    Result<std::optional<Row>> feed(std::int64_t line, std::string_view text);
    /// @errors invalid_argument if the input ends inside a quoted field
    Result<void> finish() const;

private:
    void begin_record(std::int64_t line, std::string_view text);
    bool parse(std::string_view text);
    Result<void> read_header();
    Result<std::optional<Row>> read_row();
    std::unexpected<Error> stop(const std::string& problem) const;

    csv_parser parser_{};
    std::optional<char> delimiter_;
    const bool delimiter_given_;
    std::vector<std::string> header_, fields_;
    std::int64_t header_line_ = 0, record_line_ = 0;
    std::size_t record_bytes_ = 0;
    bool in_record_ = false;
    bool has_rows_ = false;
};

} // namespace queen::ctl
