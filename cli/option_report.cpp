#include "cli/option_report.hpp"

#include "cli/json_text.hpp"
#include "model/queue_options.hpp"

namespace queen::ctl {
namespace {

constexpr const char* kNotSet = "(not set)";

std::string default_of(const QueueOption& option) {
    const std::string text = default_text(option);
    return text.empty() ? kNotSet : text;
}

std::string reset_value(json::Value layer) {
    const json::Value value = layer["resetsTo"];
    const bool unset =
        value.is(json::Kind::null) || (value.is(json::Kind::string) && value.string().empty());
    return unset ? kNotSet : printable(to_plain(value));
}

bool can_reset(json::Value layer) {
    return !layer["resetsTo"].is(json::Kind::missing);
}

/// @param layer an entry of optionSources, which only a declared queue has
std::string source_note(json::Value layer) {
    if (layer["source"].string() == "operator") {
        return "(set by an operator; resets to " + reset_value(layer) + ")";
    }
    if (can_reset(layer)) {
        return "(resets to " + reset_value(layer) + ")";
    }
    return layer["source"].string() == "declaration" ? "(declared)" : "";
}

const QueueOption* find_reported_option(std::string_view name) {
    for (const QueueOption& option : queue_options()) {
        if (option.name == name || (!option.alias.empty() && option.alias == name)) {
            return &option;
        }
    }
    return nullptr;
}

} // namespace

void add_option_rows(TextTable& table, json::Value queue) {
    const json::Value options = queue["options"];
    for (std::size_t i = 0; i < options.size(); ++i) {
        const std::string name(options.key_at(i));
        std::string value = to_plain(options.value_at(i));
        const QueueOption* option = find_reported_option(name);
        if (const auto reason = option != nullptr ? why_ineffective(*option, options) : "";
            !reason.empty()) {
            value.append(value.empty() ? "" : " ").append("(no effect: ").append(reason) += ")";
        }
        if (const std::string note = source_note(queue["optionSources"][name]); !note.empty()) {
            value.append(value.empty() ? "" : " ").append(note);
        }
        table.add({name, value});
    }
}

std::vector<std::string> resets_of(json::Value queue, const std::set<std::string>& given) {
    std::vector<std::string> resets;
    const auto add = [&](const std::string& name, json::Value value, bool changes, std::string to) {
        if (const json::Value layer = queue["optionSources"][name]; layer.is(json::Kind::object)) {
            to = reset_value(layer);
            changes = can_reset(layer) && to_plain(layer["resetsTo"]) != to_plain(value);
        }
        if (changes && !given.contains(name)) {
            resets.push_back(name + ": " + printable(to_plain(value)) + " -> " + to);
        }
    };
    for (const std::string_view label : kQueueLabels) {
        add(std::string(label), queue[label], !queue[label].string().empty(), kNotSet);
    }
    for (const QueueOption& option : queue_options()) {
        const json::Value value = queue["options"][option.name];
        if (!option.kept_by_replace) {
            add(std::string(option.name), value, !is_default(option, value), default_of(option));
        }
    }
    return resets;
}

} // namespace queen::ctl
