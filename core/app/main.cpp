// queend - the Queen broker.
#include "app/broker_app.hpp"
#include "app/init_process.hpp"
#include "app/logging.hpp"
#include "app/memory_budget.hpp"
#include "app/stop_signal.hpp"
#include "app/version.hpp"
#include "base/resource_limits.hpp"
#include "base/text/formatted.hpp"
#include "pluginhost/crash_report.hpp"
#include "pluginhost/isolation/child.hpp"
#include "pluginhost/watchdog.hpp"
#include "settings/settings.hpp"

#include <Poco/Exception.h>
#include <Poco/Logger.h>
#include <Poco/Util/HelpFormatter.h>
#include <Poco/Util/Option.h>
#include <Poco/Util/OptionException.h>
#include <Poco/Util/OptionProcessor.h>
#include <Poco/Util/OptionSet.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <map>
#include <optional>
#include <string>

namespace queen::app {
namespace {

constexpr int kExitFailed = 1; ///< could not start
constexpr int kExitUsage = 2;  ///< command line or settings

/// How long answers in flight and statements may take when the broker stops.
constexpr std::chrono::seconds kGrace{10};

struct CommandLine {
    std::optional<std::string> config;
    std::map<std::string, std::string> overrides; ///< option of the settings to YAML text
    bool help = false;
    bool version = false;
};

Poco::Util::OptionSet option_set() {
    using Poco::Util::Option;
    Poco::Util::OptionSet set;
    set.addOption(Option("config", "c", "configuration file (YAML)").argument("FILE"));
    set.addOption(
        Option("port", "p", "port to listen on (overrides the configuration)").argument("N"));
    set.addOption(
        Option("data", "d", "data directory (overrides the configuration)").argument("DIR"));
    set.addOption(Option("help", "h", "print this help and exit"));
    set.addOption(Option("version", "V", "print the version and exit"));
    return set;
}

/// @throws Poco::Util::OptionException
CommandLine parse(int argc, char** argv) {
    CommandLine line;
    const auto set = option_set();
    Poco::Util::OptionProcessor processor(set);
    processor.setUnixStyle(true);
    for (int i = 1; i < argc; ++i) {
        std::string name;
        std::string value;
        if (!processor.process(argv[i], name, value)) {
            throw Poco::Util::UnknownOptionException(argv[i]);
        }
        if (name == "config") {
            line.config = value;
        } else if (name == "port" || name == "data") {
            line.overrides[name] = value;
        } else if (name == "help") {
            line.help = true;
        } else if (name == "version") {
            line.version = true;
        }
    }
    processor.checkRequired();
    return line;
}

void print_help() {
    const auto set = option_set();
    Poco::Util::HelpFormatter formatter(set);
    formatter.setCommand("queend");
    formatter.setUsage("[--config FILE] [--port N] [--data DIR]");
    formatter.setHeader("The Queen broker: partitioned queues on PostgreSQL, over HTTP.");
    formatter.setUnixStyle(true);
    formatter.format(std::cout);
}

/// The line that scripts wait for, and an example to try.
void print_ready(const settings::Settings& settings, std::uint16_t port) {
    const bool v6 = settings.listen_address.contains(':');
    const auto host = v6 ? "[" + settings.listen_address + "]" : settings.listen_address;
    const auto url = formatted("{}://{}:{}", settings.tls.enabled() ? "https" : "http", host, port);
    const auto line = "queend ready on " + url + "  try: curl -s " + url +
                      R"(/api/v1/push -d '{"items":[{"queue":"hello","payload":"world"}]}')" + "\n";
    print_after_log(STDOUT_FILENO, line);
}

void print_error(const std::string& text) {
    print_after_log(STDERR_FILENO, "queend: " + text + "\n");
}

BrokerApp::Configuration load(const CommandLine& line) {
    return settings::load(line.config, settings::process_environment(), line.overrides);
}

/// A second read of a pipe would block, or return nothing and so reset every option.
/// @param was_blank whether the running configuration came from a blank file
BrokerApp::Configuration load_again(const CommandLine& line, bool was_blank) {
    std::error_code ignored;
    if (line.config && std::filesystem::is_other(*line.config, ignored)) {
        return std::unexpected(
            settings::Problems{*line.config + ": only a regular file can be reloaded"});
    }
    auto loaded = load(line);
    if (loaded && loaded->blank_file && !was_blank) { // a writer truncates the file first
        return std::unexpected(settings::Problems{
            *line.config + ": is empty; to reset every option to its default, write {}"});
    }
    return loaded;
}

int run(const CommandLine& line) {
    auto loaded = load(line);
    if (!loaded) {
        for (const auto& problem : loaded.error()) {
            std::cerr << problem << '\n';
        }
        return kExitUsage;
    }
    const auto& settings = loaded->settings;
    start_logging(settings.log_level, settings.log_json);
    log_libpq_warnings();
    auto& logger = Poco::Logger::get("queend");
    for (const auto& warning : loaded->warnings) {
        logger.warning(warning);
    }
    for (const auto& lowered : fit_defaults_to_memory(*loaded, usable_memory())) {
        logger.information(lowered);
    }

    std::signal(SIGPIPE, SIG_IGN);
    std::signal(SIGXFSZ, SIG_IGN); // a write beyond the file size limit fails instead
    pluginhost::report_plugin_crashes();
    ReloadRequests reloads;
    StopSignal stop([&reloads] { reloads.add([](const auto&) {}); }); // the outcome is logged
    const pluginhost::Watchdog watchdog;

    auto broker = BrokerApp::start(*loaded, reloads, stop.token());
    if (!broker && broker.error().code == Errc::shutting_down) {
        logger.information("stopped before it was ready");
        return 0;
    }
    if (!broker) {
        print_error(broker.error().message);
        return kExitFailed;
    }
    print_ready(settings, (*broker)->port());

    bool blank_file = loaded->blank_file;
    reloads.serve(stop.token(), [&] {
        const auto wanted = load_again(line, blank_file);
        auto report = (*broker)->reload(wanted);
        blank_file = report ? wanted->blank_file : blank_file;
        return report;
    });
    logger.information("stopping on signal " + std::to_string(stop.wait()));
    (*broker)->stop(kGrace);
    logger.information("stopped");
    return 0;
}

} // namespace
} // namespace queen::app

int main(int argc, char** argv) {
    queen::pluginhost::isolation::enable(argc, argv);
    try {
        const auto line = queen::app::parse(argc, argv);
        if (line.help) {
            queen::app::print_help();
            return 0;
        }
        if (line.version) {
            std::cout << "queend " << queen::app::version() << "\n";
            return 0;
        }
        const int status = getpid() == 1 ? queen::app::run_as_init(argv) : queen::app::run(line);
        queen::app::flush_log();
        return status;
    } catch (const Poco::Util::OptionException& e) {
        std::cerr << "queend: " << e.displayText() << "; see queend --help\n";
        return queen::app::kExitUsage;
    } catch (const Poco::Exception& e) {
        queen::app::print_error(e.displayText());
    } catch (const std::exception& e) {
        queen::app::print_error(e.what());
    }
    return queen::app::kExitFailed;
}
