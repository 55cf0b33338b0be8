#include "cli/arguments.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "settings/values.hpp"

#include <Poco/Util/OptionException.h>
#include <Poco/Util/OptionProcessor.h>
#include <Poco/Util/OptionSet.h>

namespace queen::ctl {
namespace {

std::unexpected<Error> usage(std::string_view message) {
    return fail(Errc::invalid_argument, message);
}

using FlagsByName = std::map<std::string, Flag, std::less<>>;

/// Poco also accepts abbreviations, any letter case and `--name:value`. They are rejected here, so
/// that a new option cannot change the meaning of an existing script.
Result<Flag> exact_flag(const std::string& word, const FlagsByName& flags) {
    if (!word.starts_with("--")) {
        return usage("unknown option " + word);
    }
    const std::string name = word.substr(2, word.find('=') - 2);
    if (const auto found = flags.find(name); found != flags.end()) {
        return found->second;
    }
    std::vector<std::string> names;
    for (const auto& [known, flag] : flags) {
        names.push_back(known);
    }
    const std::string meant = settings::nearest(name, names);
    return usage("unknown option --" + name +
                 (meant.empty() ? "" : "; did you mean --" + meant + "?"));
}

/// Poco finds an exact name reliably only if it precedes the longer names that start with it.
Poco::Util::OptionSet sorted_options(const FlagsByName& flags) {
    Poco::Util::OptionSet options;
    for (const auto& [name, flag] : flags) {
        options.addOption(Poco::Util::Option(name, "")
                              .argument(std::string(flag.value), !flag.value.empty())
                              .repeatable(flag.repeats()));
    }
    return options;
}

} // namespace

Result<Arguments> Arguments::parse(std::span<const std::string> words,
                                   std::span<const Flag> flags) {
    FlagsByName known;
    for (const Flag& flag : flags) {
        known.emplace(flag.name, flag);
    }
    const auto options = sorted_options(known);
    Poco::Util::OptionProcessor processor(options);
    Arguments out;
    std::optional<Flag> incomplete; // its value is the next word
    for (const std::string& word : words) {
        std::string name, value, problem;
        try {
            if (!processor.process(word, name, value)) {
                out.words_.push_back(word);
                continue;
            }
        } catch (const Poco::Util::DuplicateOptionException&) {
            problem = " is given twice";
        } catch (const Poco::Util::OptionException&) {
            problem = " takes no value"; // or it is unknown, which exact_flag() reports
        }
        if (!incomplete && word == "--") {
            continue;
        }
        const auto flag = incomplete ? *incomplete : exact_flag(word, known);
        if (!flag || !problem.empty()) {
            return flag ? usage("--" + std::string(flag->name) + problem) : fail(flag.error());
        }
        std::string& stored = out.values_[std::string(flag->name)];
        stored += (stored.empty() || value.empty() ? "" : ",") + value;
        incomplete.reset();
        if (name.empty()) {
            incomplete = *flag;
        } else {
            out.parts_[std::string(flag->name)].push_back(value);
        }
    }
    if (incomplete) {
        return usage("--" + std::string(incomplete->name) + " needs a value (" +
                     std::string(incomplete->value) + ")");
    }
    return out;
}

std::string Arguments::text(std::string_view name, std::string fallback) const {
    const auto found = values_.find(name);
    return found == values_.end() ? fallback : found->second;
}

std::vector<std::string> Arguments::parts(std::string_view name) const {
    const auto found = parts_.find(name);
    return found == parts_.end() ? std::vector<std::string>() : found->second;
}

Result<std::int64_t> Arguments::whole(std::string_view name, std::int64_t fallback,
                                      std::int64_t min, std::int64_t max) const {
    const auto found = values_.find(name);
    if (found == values_.end()) {
        return fallback;
    }
    const auto number = settings::parse_whole(found->second);
    if (!number || *number < min || *number > max) {
        return usage(formatted("--{} {}: must be a whole number from {} to {}", name,
                               settings::shown(found->second), min, max));
    }
    return *number;
}

Result<std::optional<std::chrono::nanoseconds>> Arguments::duration(std::string_view name) const {
    const auto found = values_.find(name);
    if (found == values_.end()) {
        return std::nullopt;
    }
    const auto time = settings::parse_duration(found->second);
    if (!time) {
        return usage("--" + std::string(name) + " " + time.error().message);
    }
    return *time;
}

Result<std::optional<std::chrono::milliseconds>>
Arguments::milliseconds(std::string_view name) const {
    return duration(name).transform([](const std::optional<std::chrono::nanoseconds>& time) {
        return time ? std::optional(std::chrono::ceil<std::chrono::milliseconds>(*time))
                    : std::nullopt;
    });
}

Result<std::string> Arguments::json_object(std::string_view name) const {
    std::string value = text(name);
    const auto document = json::Document::parse(value);
    if (has(name) && !(document && document->root().is(json::Kind::object))) {
        return fail(Errc::invalid_argument,
                    "--" + std::string(name) + R"( must be a JSON object, such as '{"a": "b"}')");
    }
    return value;
}

Result<void> Arguments::expect(std::size_t min, std::size_t max, std::string_view what) const {
    if (words_.size() < min) {
        return usage(std::string(what) + " is missing");
    }
    if (words_.size() > max) {
        return usage("unexpected argument: " + settings::shown(words_[max]));
    }
    return {};
}

Result<void> Arguments::exclusive(std::initializer_list<std::string_view> names) const {
    std::string first;
    for (const std::string_view name : names) {
        if (!has(name)) {
            continue;
        }
        if (!first.empty()) {
            return usage("--" + first + " and --" + std::string(name) + " cannot be used together");
        }
        first = name;
    }
    return {};
}

} // namespace queen::ctl
