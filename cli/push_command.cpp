#include "base/text/formatted.hpp"
#include "cli/command.hpp"
#include "cli/csv_reader.hpp"
#include "cli/line_reader.hpp"
#include "cli/pusher.hpp"

#include <unistd.h>

#include <array>
#include <filesystem>
#include <ostream>

namespace queen::ctl {
namespace {

constexpr std::size_t kBatchBytes = 4u << 20; ///< of payload: well below a broker's body limit
constexpr std::chrono::milliseconds kLinger{
    200}; ///< a partial batch waits this long for more lines
constexpr std::chrono::seconds kProgressEvery{1};

constexpr std::array kPushOptions{
    Flag{"format", "FORMAT", "lines of JSON (default), or csv to send each row as a JSON object."},
    Flag{"delimiter", "CHAR", "CSV delimiter, or the word tab (default: from the header)."},
    Flag{"encoding", "NAME", "Encoding of the input, such as windows-1252 (default: UTF-8)."},
    Flag{"skip-lines", "N", "Skip the first N lines, such as a title above the CSV header."},
    Flag{"partition", "NAME", "Partition for all messages (default: set by the broker)."},
    Flag{"partition-field", "A.B", "Read the partition from this field of the JSON line."},
    Flag{"partition-regex", "RE", "Extract the partition with a regular expression."},
    Flag{"partition-default", "NAME",
         "Partition for lines without that field or match, which otherwise fail."},
    Flag{"txn-field", "A.B", "Read the transaction id from this field of the JSON line."},
    Flag{"txn-regex", "RE", "Extract the transaction id with a regular expression."},
    Flag{"txn-line", "", "Use --txn-prefix plus the line number as the transaction id."},
    Flag{"txn-prefix", "TEXT",
         "Prefix for --txn-line (default: FILE and a colon; required for a pipe)."},
    Flag{"headers", "JSON", "Headers for all messages, as a JSON object."},
    Flag{"delay", "TIME", "Delay before delivery, such as 5m. Delayed messages have no order."},
    Flag{"priority", "N", "0 to 5, higher first. Needs a queue with ordering=none."},
    Flag{"job-id", "ID", "Track the message as a job. Further messages are duplicates."},
    Flag{"batch", "N", "Messages per request (default: 100)."},
    Flag{"raw", "", "Send every line as a string."},
    Flag{"retries", "N", "Maximum retries per request (default: 5)."},
    Flag{"keep-going", "", "Continue after a whole batch fails, or a line is not JSON."},
    Flag{"progress", "", "Report progress even if standard error is not a terminal."},
};

Result<MessageRules> rules_of(const Arguments& arguments, const std::string& file) {
    MessageRules rules;
    const auto partition = arguments.exclusive({"partition", "partition-field", "partition-regex"});
    const auto transaction = arguments.exclusive({"txn-field", "txn-regex", "txn-line"});
    if (const Error* error = first_error(partition, transaction)) {
        return fail(*error);
    }
    for (const char* name : {"partition-field", "partition-regex", "txn-field", "txn-regex"}) {
        if (arguments.has(name) && arguments.text(name).empty()) {
            return fail(Errc::invalid_argument, "--" + std::string(name) + " is empty");
        }
    }
    rules.raw = arguments.has("raw");
    rules.partition = arguments.text("partition");
    rules.partition_field = arguments.text("partition-field");
    rules.partition_regex = arguments.text("partition-regex");
    if (arguments.has("partition-default")) {
        if (rules.partition_field.empty() && rules.partition_regex.empty()) {
            return fail(Errc::invalid_argument,
                        "--partition-default needs --partition-field or --partition-regex");
        }
        rules.partition_default = arguments.text("partition-default");
    }
    rules.transaction_field = arguments.text("txn-field");
    rules.transaction_regex = arguments.text("txn-regex");
    rules.transaction_line = arguments.has("txn-line");
    if (arguments.has("txn-prefix") && !rules.transaction_line) {
        return fail(Errc::invalid_argument, "--txn-prefix needs --txn-line");
    }
    const bool unnamed = file == "-" || file == "/dev/stdin" || file.starts_with("/dev/fd/") ||
                         file.starts_with("/proc/self/fd/");
    if (rules.transaction_line && unnamed && !arguments.has("txn-prefix")) {
        return fail(Errc::invalid_argument,
                    "--txn-line needs --txn-prefix when the input has no file name; otherwise "
                    "lines of different inputs would count as duplicates");
    }
    const std::string name = std::filesystem::path(file).filename().string() + ":";
    rules.transaction_prefix = arguments.text("txn-prefix", name);
    return rules;
}

struct InputFormat {
    bool csv = false;
    std::optional<char> delimiter{};
    std::int64_t skip_lines = 0;
};

Result<InputFormat> format_of(const Arguments& arguments) {
    const std::string name = arguments.text("format", "lines");
    if (name != "lines" && name != "csv") {
        return fail(Errc::invalid_argument, "--format must be lines or csv");
    }
    const auto skip_lines = arguments.whole("skip-lines", 0, 0, INT64_MAX);
    if (!skip_lines) {
        return fail(skip_lines.error());
    }
    InputFormat format{.csv = name == "csv", .skip_lines = *skip_lines};
    if (format.csv && arguments.has("raw")) {
        return fail(Errc::invalid_argument, "--raw cannot be used with --format csv");
    }
    if (arguments.has("delimiter")) {
        const std::string text = arguments.text("delimiter");
        const bool tab = text == "tab" || text == "\\t";
        if (!format.csv) {
            return fail(Errc::invalid_argument, "--delimiter needs --format csv");
        }
        if (!tab && (text.size() != 1 || text.find_first_of("\"\r\n") == 0)) {
            return fail(Errc::invalid_argument,
                        "--delimiter must be tab, or one ASCII character other than a quote");
        }
        format.delimiter = tab ? '\t' : text.front();
    }
    return format;
}

/// Reads a file once in advance, so that a wrong encoding pushes nothing. A pipe is left alone.
Result<void> check_encoding(int descriptor, const std::string& encoding) {
    const off_t start = ::lseek(descriptor, 0, SEEK_CUR);
    if (start < 0) {
        return {};
    }
    LineReader reader(descriptor, encoding);
    for (std::int64_t line = 1; !reader.ended();) {
        if (const auto read = reader.fill(kLinger); !read) {
            return fail(read.error().code, "nothing was pushed: the input " + read.error().message);
        }
        for (auto text = reader.next(); text; text = reader.next(), ++line) {
            if (const auto checked = check_line(*text); !checked) {
                return fail(Errc::invalid_argument, formatted("nothing was pushed: line {} {}",
                                                              line, checked.error().message));
            }
        }
    }
    ::lseek(descriptor, start, SEEK_SET);
    return reader.interrupted() ? fail(Errc::invalid_argument, "nothing was pushed: interrupted")
                                : Result<void>();
}

/// Reports how far a long input is, at most once a second.
class Progress {
public:
    Progress(Terminal& terminal, bool on)
        : terminal_(terminal), on_(on), start_(terminal.clock.now()), last_(start_) {}

    void report(std::int64_t line) {
        const auto now = terminal_.clock.now();
        if (!on_ || now - last_ < kProgressEvery) {
            return;
        }
        last_ = now;
        const auto seconds = std::chrono::duration<double>(now - start_).count();
        terminal_.err << (terminal_.err_is_terminal ? "\r" : "") << line << " lines, "
                      << static_cast<std::int64_t>(static_cast<double>(line) / seconds) << "/s"
                      << (terminal_.err_is_terminal ? "  " : "\n") << std::flush;
        shown_ = true;
    }
    void end() {
        if (shown_ && terminal_.err_is_terminal) {
            terminal_.err << "\n";
        }
    }

private:
    Terminal& terminal_;
    bool on_, shown_ = false;
    SteadyTime start_, last_;
};

void print_totals(Session& session, const PushTotals& totals, std::int64_t lines) {
    std::ostream& out = session.terminal.out;
    if (session.json()) {
        std::string text;
        json::Writer(text)
            .begin_object()
            .key("lines")
            .integer(lines)
            .key("queued")
            .integer(totals.queued)
            .key("duplicate")
            .integer(totals.duplicate)
            .key("buffered")
            .integer(totals.buffered)
            .key("failed")
            .integer(totals.failed)
            .end_object();
        out << text << "\n";
        return;
    }
    out << "queued " << totals.queued << ", duplicate " << totals.duplicate;
    if (totals.buffered > 0) {
        out << ", buffered " << totals.buffered;
    }
    out << ", failed " << totals.failed << "\n";
}

/// Turns lines into batches. A batch is sent when it is full, or soon if the input is slow.
class Batcher {
public:
    Batcher(Session& session, MessageMaker& maker, Pusher& pusher, std::size_t batch_size,
            const InputFormat& format)
        : terminal_(session.terminal), maker_(maker), pusher_(pusher), batch_size_(batch_size),
          progress_(terminal_, terminal_.err_is_terminal || session.arguments.has("progress")),
          keeps_going_(session.arguments.has("keep-going")), skip_lines_(format.skip_lines) {
        if (format.csv) {
            csv_.emplace(format.delimiter);
        }
    }

    Result<void> send_all(LineReader& reader) {
        Result<void> sent;
        while (sent && !reader.ended()) {
            sent = send_available(reader);
        }
        progress_.end();
        return sent && csv_ && !reader.interrupted() ? csv_->finish() : sent;
    }
    std::int64_t lines() const { return line_; }
    bool has_partial_row() const { return csv_ && !csv_->finish(); }

private:
    Result<void> send_available(LineReader& reader) {
        const auto arrived = reader.fill(kLinger);
        if (!arrived) {
            const auto unsent = batch_.empty() ? line_ + 1 : batch_.front().line;
            return fail(arrived.error().code, formatted("stopped at line {}: the input {}", unsent,
                                                        arrived.error().message));
        }
        while (const auto text = reader.next()) {
            if (auto read = read_line(*text); !read) {
                // The rows before the error are sent, so that the user can resume from its line.
                return (batch_.empty() ? Result<void>() : flush()).and_then([&] { return read; });
            }
            if (batch_.size() >= batch_size_ || bytes_ >= kBatchBytes) {
                if (auto sent = flush(); !sent) {
                    return sent;
                }
            }
        }
        const bool due = !*arrived || reader.ended() || terminal_.clock.now() >= send_at_;
        return due && !batch_.empty() ? flush() : Result<void>();
    }

    Result<void> read_line(std::string_view text) {
        if (++line_ <= skip_lines_) {
            return {};
        }
        if (!csv_) {
            return add(line_, text);
        }
        const auto read = csv_->feed(line_, text);
        if (!read || !*read) {
            return read ? Result<void>() : fail(read.error());
        }
        const auto& [line, json] = **read;
        if (!json) {
            pusher_.count_failed(line, json.error().message);
            return {};
        }
        return add(line, *json);
    }

    /// A line that is not JSON ends the push. In a document of several lines, a later line could be
    /// valid by chance.
    Result<void> add(std::int64_t line, std::string_view text) {
        auto message = maker_.read(line, text);
        if (!message) {
            pusher_.count_failed(line, message.error().message);
            if (message.error().code == Errc::corrupt && !keeps_going_) {
                return fail(Errc::corrupt,
                            formatted("stopped at line {}; --keep-going skips such lines", line));
            }
            return {};
        }
        if (!*message) {
            return {};
        }
        if (batch_.empty()) {
            send_at_ = terminal_.clock.now() + kLinger;
        }
        bytes_ += (*message)->payload.size();
        batch_.push_back(std::move(**message));
        return {};
    }

    Result<void> flush() {
        auto sent = pusher_.send(batch_);
        if (!sent) {
            sent.error().message =
                formatted("stopped at line {}: {}", batch_.front().line, sent.error().message);
        }
        batch_.clear();
        bytes_ = 0;
        progress_.report(line_);
        return sent;
    }

    Terminal& terminal_;
    MessageMaker& maker_;
    Pusher& pusher_;
    const std::size_t batch_size_;
    Progress progress_;
    const bool keeps_going_;
    const std::int64_t skip_lines_;
    std::optional<CsvReader> csv_;
    std::int64_t line_ = 0;
    std::vector<Message> batch_;
    std::size_t bytes_ = 0;
    SteadyTime send_at_{};
};

} // namespace

constinit const std::span<const Flag> kPushFlags = kPushOptions;

Result<Exit> push(Session& session) {
    const Arguments& arguments = session.arguments;
    if (auto words = arguments.expect(1, 2, "QUEUE"); !words) {
        return fail(words.error());
    }
    const std::string file = arguments.words().size() > 1 ? arguments.words()[1] : "-";
    const auto batch = arguments.whole("batch", 100, 1, 10'000);
    const auto retries = arguments.whole("retries", 5, 0, 1'000);
    auto rules = rules_of(arguments, file);
    const auto format = format_of(arguments);
    const auto headers = arguments.json_object("headers");
    const auto delay = arguments.milliseconds("delay");
    const auto priority = arguments.whole("priority", 0, 0, 5);
    if (const Error* error = first_error(batch, retries, rules, format, headers, delay, priority)) {
        return fail(*error);
    }
    const bool own_ids = !rules->transaction_line && rules->transaction_field.empty() &&
                         rules->transaction_regex.empty();
    auto maker = MessageMaker::make(std::move(*rules));
    if (!maker) {
        return fail(maker.error());
    }
    auto client = session.client();
    if (!client) {
        return fail(client.error());
    }
    const auto opened = file == "-" ? Result<Descriptor>() : open_input(file);
    if (!opened) {
        return fail(Errc::invalid_argument, file + " " + opened.error().message);
    }
    Terminal& terminal = session.terminal;
    Pusher pusher(*client, terminal,
                  {arguments.words()[0], *retries, own_ids, arguments.has("keep-going"), *headers,
                   delay->value_or(std::chrono::milliseconds::zero()), *priority,
                   arguments.text("job-id")});
    const int input = file == "-" ? terminal.in : opened->get();
    const std::string encoding = arguments.text("encoding");
    if (const auto readable = format->csv ? check_encoding(input, encoding) : Result<void>();
        !readable) {
        return fail(readable.error());
    }
    LineReader reader(input, encoding);
    Batcher batcher(session, *maker, pusher, static_cast<std::size_t>(*batch), *format);
    const auto done = batcher.send_all(reader);
    print_totals(session, pusher.totals(), batcher.lines());
    if (!done) {
        return fail(done.error());
    }
    if (reader.interrupted()) {
        terminal.err << "interrupted after line " << batcher.lines()
                     << (reader.has_partial_line() || batcher.has_partial_row()
                             ? "; an incomplete line was not sent\n"
                             : "\n");
        return Exit::interrupted;
    }
    return pusher.totals().failed > 0 ? Exit::failed : Exit::ok;
}

} // namespace queen::ctl
