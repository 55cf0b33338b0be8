#include "cli/csv_reader.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "cli/messages.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace queen::ctl {
namespace {

/// The broker's default body limit. It bounds the memory that an unclosed quote can take.
constexpr std::size_t kMaxRecordBytes = std::size_t{64} << 20;
constexpr const char* kUnclosedQuote = "a quoted field is not closed";
constexpr const char* kHeaderHint =
    "skip lines above the header with --skip-lines, or set --delimiter";

bool has_quoted_field(std::string_view line, char delimiter) {
    bool at_start = true;
    for (const char c : line) {
        if (c == '"' && at_start) {
            return true;
        }
        at_start = c == delimiter || (at_start && (c == ' ' || c == '\t'));
    }
    return false;
}

/// The number of fields up to the last one with a value.
std::size_t used_size(const std::vector<std::string>& fields) {
    const auto last = std::find_if(fields.rbegin(), fields.rend(),
                                   [](const auto& field) { return !field.empty(); });
    return static_cast<std::size_t>(fields.rend() - last);
}

/// The most frequent of comma, semicolon, tab and vertical bar outside quotes, if there is one.
std::optional<char> detect_delimiter(std::string_view line) {
    std::optional<char> best;
    std::size_t most = 0;
    for (const char candidate : {'\t', ';', ',', '|'}) { // a tie goes to the rarest in names
        std::size_t count = 0;
        bool quoted = false;
        for (const char c : line) {
            quoted = quoted != (c == '"');
            count += !quoted && c == candidate ? 1 : 0;
        }
        if (count > most) {
            best = candidate;
            most = count;
        }
    }
    return best;
}

} // namespace

CsvReader::CsvReader(std::optional<char> delimiter)
    : delimiter_(delimiter), delimiter_given_(delimiter.has_value()) {
    csv_init(&parser_, CSV_STRICT);
}

CsvReader::~CsvReader() {
    csv_free(&parser_);
}

Result<std::optional<CsvReader::Row>> CsvReader::feed(std::int64_t line, std::string_view text) {
    if (!in_record_) {
        if (text.find_first_not_of(" \t") == text.npos) {
            return std::nullopt;
        }
        if (header_.empty() && text.size() == 5 && text.starts_with("sep=")) { // Excel's convention
            delimiter_ = delimiter_.value_or(text.back());
            return std::nullopt;
        }
        begin_record(line, text);
    }
    if (const auto checked = check_line(text); !checked) {
        return stop("the row " + checked.error().message);
    }
    record_bytes_ += text.size() + 1;
    if (!parse(text) || !parse("\n")) {
        if (line != record_line_ || header_.empty()) {
            return stop("unexpected quote in line " + std::to_string(line));
        }
        csv_free(&parser_); // the next line starts a new row
        csv_init(&parser_, CSV_STRICT);
        in_record_ = false;
        return Row{
            line,
            fail(Errc::invalid_argument,
                 "has a misplaced quote; enclose the field in quotes and write the quote twice")};
    }
    if (in_record_ && record_bytes_ > kMaxRecordBytes) {
        return stop(kUnclosedQuote);
    }
    if (in_record_ || used_size(fields_) == 0) {
        return std::nullopt;
    }
    if (header_.empty()) {
        return read_header().transform([] { return std::optional<Row>(); });
    }
    return read_row();
}

Result<void> CsvReader::finish() const {
    return in_record_ ? Result<void>(stop(kUnclosedQuote)) : Result<void>();
}

void CsvReader::begin_record(std::int64_t line, std::string_view text) {
    in_record_ = true;
    record_line_ = line;
    record_bytes_ = 0;
    fields_.clear();
    if (header_.empty() && !delimiter_) {
        delimiter_ = detect_delimiter(text);
    }
    const char delimiter = delimiter_.value_or(',');
    csv_set_delim(&parser_, static_cast<unsigned char>(delimiter));
    csv_set_blk_size(&parser_, 65'536); // the buffer grows by this much, not by doubling
    // Without quoted fields, a quote as in `5" disk` can only be text.
    csv_set_opts(&parser_, has_quoted_field(text, delimiter) ? CSV_STRICT : 0);
}

bool CsvReader::parse(std::string_view text) {
    const auto end_field = [](void* bytes, std::size_t size, void* self) noexcept {
        static_cast<CsvReader*>(self)->fields_.emplace_back(
            std::string_view(static_cast<const char*>(bytes), size));
    };
    const auto end_record = [](int, void* self) noexcept {
        static_cast<CsvReader*>(self)->in_record_ = false;
    };
    return csv_parse(&parser_, text.data(), text.size(), end_field, end_record, this) ==
           text.size();
}

Result<void> CsvReader::read_header() {
    fields_.resize(used_size(fields_));
    if (fields_.size() == 1 && !delimiter_given_) {
        return stop(std::string("the header has only one column and may be a title; ") +
                    kHeaderHint);
    }
    std::set<std::string_view> names;
    for (const std::string& name : fields_) {
        if (!names.insert(name).second) {
            return stop("the header has two columns named " + settings::shown(name) +
                        "; rename one, or " + kHeaderHint);
        }
    }
    header_ = fields_;
    header_line_ = record_line_;
    return {};
}

Result<std::optional<CsvReader::Row>> CsvReader::read_row() {
    const auto invalid = [this](std::string problem) {
        return Row{record_line_, fail(Errc::invalid_argument, problem)};
    };
    const bool first = !std::exchange(has_rows_, true);
    if (fields_.size() < header_.size() || used_size(fields_) > header_.size()) {
        const std::string problem = formatted("has {} fields, but the header in line {} has {}",
                                              fields_.size(), header_line_, header_.size());
        if (first) { // the header is probably a title
            return stop("the row " + problem + "; " + kHeaderHint);
        }
        return invalid(problem);
    }
    fields_.resize(header_.size());
    if (fields_ == header_) { // from `cat a.csv b.csv`
        return std::nullopt;
    }
    std::string object;
    json::Writer writer(object);
    writer.begin_object();
    for (std::size_t i = 0; i < header_.size(); ++i) {
        writer.key(header_[i]).string(fields_[i]);
    }
    writer.end_object();
    return Row{record_line_, std::move(object)};
}

std::unexpected<Error> CsvReader::stop(const std::string& problem) const {
    return fail(Errc::invalid_argument, formatted("stopped at line {}: {}", record_line_, problem));
}

} // namespace queen::ctl
