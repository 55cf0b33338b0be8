#include "replay/record_command.hpp"

#include "cli/command.hpp"
#include "cli/text_table.hpp"
#include "command_line.hpp"
#include "harness/eventually.hpp"
#include "model/names.hpp"
#include "replay/recorder.hpp"
#include "settings/values.hpp"

#include <Poco/RandomStream.h>

#include <algorithm>
#include <csignal>

namespace queen::bench::replay {
namespace {

using namespace std::chrono_literals;
using ctl::Arguments;

constexpr ctl::Flag kRecordFlags[] = {
    {"url", "URL,...", "every broker that serves the queue ($QUEEN_URL, or the local broker)"},
    {"group", "NAME", "the group whose deliveries are recorded (queue mode, or the first)"},
    {"duration", "TIME", "record from now on for this long, or until Ctrl-C (60s)"},
    {"last", "TIME", "instead, read the stored messages of this period before now"},
    {"output", "FILE", "where to write the recording (queen-recording.jsonl)"},
    {"hash-names", "", "replace the names of the queue, its partitions and its groups"},
    {"quiet", "", "do not print progress to standard error"},
    {"help", "", "show this help"},
};

volatile std::sig_atomic_t interrupted = 0;

/// Reads once a second, so that retention does not remove a message first.
void follow(Recorder& recorder, Nanoseconds duration) {
    std::signal(SIGINT, [](int) {
        interrupted = 1;
        std::signal(SIGINT, SIG_DFL);
    });
    const SteadyTime end = now() + duration;
    for (bool last = false; !last;) {
        test::eventually([] { return interrupted != 0; }, std::min<Nanoseconds>(1s, end - now()));
        last = interrupted != 0 || now() >= end;
        if (!recorder.read()) {
            std::cerr << "warning: the recording ends early, at its limit of messages\n";
            return;
        }
    }
}

std::string random_key() {
    std::string key(32, '\0');
    Poco::RandomInputStream().read(key.data(), std::ssize(key));
    return key;
}

int run_record(const Arguments& arguments) {
    const std::string& queue = arguments.words().back();
    const std::string shown_queue = settings::shown(queue);
    valid(check_name("queue", queue));
    valid(arguments.exclusive({"duration", "last"}));
    const bool stored = arguments.has("last");
    const std::string flag = stored ? "last" : "duration";
    const Nanoseconds length = valid(arguments.duration(flag)).value_or(60s);
    check_usage(length >= 1ms && length <= kMaxLength - 24h,
                "--" + flag + " must be from 1ms to 30d");
    const std::string file = arguments.text("output", "queen-recording.jsonl");
    check_writable(file);

    ctl::Terminal terminal{.in = 0,
                           .out = std::cout,
                           .err = std::cerr,
                           .clock = SystemClock::instance(),
                           .environment = settings::process_environment()};
    const ctl::Session session{arguments, terminal};
    const std::vector<std::string> urls = split(arguments.text("url"));
    Recorder recorder(valid(urls.empty() ? session.client() : session.client(urls.front())), queue,
                      arguments.text("group"));
    for (std::size_t i = 1; i < urls.size(); ++i) {
        check_usage(std::ranges::count(urls, urls[i]) == 1,
                    "--url repeats " + settings::shown(urls[i]));
        recorder.add_broker(valid(session.client(urls[i])));
    }
    if (stored) {
        const auto since = SystemClock::wall() - std::chrono::ceil<WallTime::duration>(length);
        check_usage(recorder.start(since), "the queue " + shown_queue + " does not exist");
        check_usage(
            recorder.read(),
            "the period has more messages or partitions than a recording may have; shorten --last");
    } else {
        if (!recorder.start(std::nullopt)) {
            std::cerr << "warning: the queue " << shown_queue << " does not exist yet\n";
        }
        progress(arguments) << "Recording for " << settings::format_duration(length)
                            << "; Ctrl-C stops early\n";
        follow(recorder, length);
    }

    Recording recording = recorder.finish();
    if (recording.arrivals.empty()) {
        throw std::runtime_error("the queue " + shown_queue +
                                 " received no messages in that period; nothing was written");
    }
    for (const std::string& warning : recorder.warnings()) {
        std::cerr << "warning: " << warning << "\n";
    }
    if (arguments.has("hash-names")) {
        if (!recording.source.options.empty()) {
            std::cerr << "warning: the source's options may contain names, and are left out; give "
                         "them to what-if as --set source.OPTION=VALUE\n";
        }
        hash_names(recording, random_key());
    }
    const std::string text = format_recording(recording);
    save(file, text);
    if (text.size() > kMaxFileBytes) {
        std::cerr << "warning: the file is too large to replay; remove lines from its end, and "
                     "\"messages\" from its header\n";
    }
    std::cout << ctl::printable(file) << ": " << recording.summary() << "\n";
    const Coverage coverage = recording.coverage();
    std::cout << "saw " << coverage.text() << "\n";
    if (!coverage.sufficient()) {
        std::cerr << "warning: a comparison needs 90% of the deliveries; name every broker in "
                     "--url, and record with --duration while the workers run\n";
    }
    return 0;
}

} // namespace

Command record_command() {
    std::vector<ctl::Flag> flags = join({ctl::global_flags(), kRecordFlags});
    std::erase_if(flags,
                  [](const ctl::Flag& flag) { return flag.name == "json" || flag.value == "URL"; });
    return {"record",
            "record the traffic of a queue, without payloads, for what-if and ab --replay",
            std::move(flags), run_record, "QUEUE"};
}

} // namespace queen::bench::replay
