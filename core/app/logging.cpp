#include "app/logging.hpp"

#include "app/log_writer.hpp"
#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "base/text/one_line.hpp"

#include <Poco/AutoPtr.h>
#include <Poco/Channel.h>
#include <Poco/Formatter.h>
#include <Poco/Logger.h>
#include <Poco/Message.h>
#include <Poco/String.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdio>
#include <mutex>

namespace queen::app {
namespace {

constexpr std::size_t kBufferBytes = 1 << 20; // a guess: several thousand lines
constexpr std::chrono::seconds kFlushTime{2};

/// Never destroyed, because a thread may still log while the process exits.
std::atomic<LogWriter*> log_writer{nullptr};

const char* level_name(Poco::Message::Priority priority) {
    static constexpr std::array<const char*, 9> kNames{
        "", "fatal", "critical", "error", "warning", "notice", "info", "debug", "trace"};
    return kNames.at(static_cast<std::size_t>(priority));
}

std::string time_of(const Poco::Message& message) {
    return format_micros(
        WallTime(std::chrono::microseconds(message.getTime().epochMicroseconds())));
}

class KeyValueFormatter final : public Poco::Formatter {
public:
    void format(const Poco::Message& message, std::string& out) override {
        out.append("time=").append(time_of(message));
        out.append(" level=").append(level_name(message.getPriority()));
        out.append(" source=").append(message.getSource());
        out.append(" ").append(one_line(message.getText()));
    }
};

class JsonFormatter final : public Poco::Formatter {
public:
    void format(const Poco::Message& message, std::string& out) override {
        json::Writer(out)
            .begin_object()
            .key("time")
            .string(time_of(message))
            .key("level")
            .string(level_name(message.getPriority()))
            .key("source")
            .string(message.getSource())
            .key("text")
            .string(valid_utf8(message.getText()) ? message.getText() : "(not UTF-8)")
            .end_object();
    }
};

/// Locks: `mutex_` is taken before the writer's.
class WriterChannel final : public Poco::Channel {
public:
    WriterChannel(LogWriter& writer, Poco::AutoPtr<Poco::Formatter> formatter)
        : writer_(writer), formatter_(std::move(formatter)) {}

    void log(const Poco::Message& message) override {
        const std::string line = line_of(message);
        const std::lock_guard lock(mutex_);
        const std::uint64_t dropped = writer_.dropped();
        if (dropped == reported_) {
            writer_.write(line);
            return;
        }
        const Poco::Message gap(
            "log",
            formatted("dropped {} lines that standard error did not accept", dropped - reported_),
            Poco::Message::PRIO_WARNING);
        if (writer_.write(line_of(gap) + line)) {
            reported_ = dropped;
        }
    }

private:
    std::string line_of(const Poco::Message& message) {
        std::string line;
        formatter_->format(message, line);
        return line += '\n';
    }

    LogWriter& writer_;
    Poco::AutoPtr<Poco::Formatter> formatter_;
    std::mutex mutex_;
    std::uint64_t reported_ = 0; ///< dropped lines that the log has mentioned
};

} // namespace

void start_logging(const std::string& level, bool json) {
    if (log_writer == nullptr) {
        log_writer = new LogWriter(STDERR_FILENO, kBufferBytes);
    }
    const Poco::AutoPtr<Poco::Formatter> formatter(
        json ? static_cast<Poco::Formatter*>(new JsonFormatter) : new KeyValueFormatter);
    const Poco::AutoPtr<Poco::Channel> channel(new WriterChannel(*log_writer, formatter));
    Poco::Logger::root().setChannel(channel);
    Poco::Logger::root().setLevel(level);
}

void log_libpq_warnings() {
    const auto write = [](void*, const char* bytes, std::size_t size) -> ssize_t {
        const std::string_view text(bytes, size);
        if (!text.starts_with("WARNING: ")) { // such as the last words of a crash
            return ::write(STDERR_FILENO, bytes, size);
        }
        Poco::Logger::get("queen.store").warning(Poco::trim(std::string(text)));
        return std::ssize(text);
    };
    if (FILE* stream = fopencookie(nullptr, "w", {nullptr, write, nullptr, nullptr})) {
        std::setvbuf(stream, nullptr, _IONBF, 0);
        stderr = stream;
    }
}

void flush_log() {
    if (LogWriter* writer = log_writer) {
        writer->flush(kFlushTime);
    }
}

std::uint64_t dropped_log_lines() {
    const LogWriter* writer = log_writer;
    return writer != nullptr ? writer->dropped() : 0;
}

void print_after_log(int descriptor, const std::string& text) {
    flush_log();
    LogWriter writer(descriptor, text.size());
    writer.write(text);
    writer.flush(kFlushTime);
}

} // namespace queen::app
