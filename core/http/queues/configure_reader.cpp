#include "http/queues/configure_reader.hpp"

#include "base/text/formatted.hpp"
#include "http/jobs/job_reader.hpp"
#include "http/parsing/query.hpp"
#include "http/parsing/request_names.hpp"
#include "model/names.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using json::Kind;
using Type = QueueOption::Type;
using Checked = std::expected<void, ConfigurationError>;

std::unexpected<ConfigurationError> configuration_error(Error error, std::string_view option = {}) {
    return std::unexpected(ConfigurationError{std::move(error), std::string(option)});
}
std::unexpected<ConfigurationError> configuration_error(std::string message,
                                                        std::string_view option = {}) {
    return configuration_error(Error{Errc::invalid_argument, std::move(message), {}}, option);
}

/// A value as an error message shows it.
std::string shown(BodyValue value) {
    return value.is(Kind::string)   ? value.text()
           : value.is(Kind::array)  ? "an array"
           : value.is(Kind::object) ? "an object"
                                    : std::string(value.bytes());
}

Result<std::string> read_number(const QueueOption& option, BodyValue value) {
    if (const auto n = value.integer();
        n && (option.clamps || (*n >= option.min && *n <= option.max))) {
        return std::to_string(std::clamp(*n, option.min, option.max));
    }
    if (const auto n = value.number(); n && option.fractional &&
                                       *n >= static_cast<double>(option.min) &&
                                       *n <= static_cast<double>(option.max)) {
        std::string rounded; // PostgreSQL limits the digits of a number
        json::Writer(rounded).number(*n);
        return rounded;
    }
    const std::string allowed =
        formatted("{} from {} to {}{}{}", option.fractional ? "a number" : "an integer", option.min,
                  option.max, option.unit.empty() ? "" : " ", option.unit);
    return fail(not_allowed(option.name, allowed, shown(value)));
}

Result<std::string> read_flag(const QueueOption& option, BodyValue value, bool has_key) {
    if (!value.is(Kind::boolean)) {
        return fail(not_allowed(option.name, "a boolean", shown(value)));
    }
    if (value.boolean() == true && option.needs_key && !has_key) {
        return fail(Errc::invalid_argument,
                    std::string(option.name) +
                        " needs an encryption key; set encryption.key on the broker");
    }
    return std::string(value.bytes());
}

Result<std::string> read_word(const QueueOption& option, BodyValue value) {
    constexpr std::string_view kCharacters =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    const std::string text = value.text();
    if (value.is(Kind::string) && std::ssize(text) <= option.max &&
        text.find_first_not_of(kCharacters) == std::string::npos) {
        return json::quoted(text);
    }
    return fail(not_allowed(option.name,
                            formatted("at most {} characters out of A-Z a-z 0-9 . _ -", option.max),
                            shown(value)));
}

/// The database checks the form.
Result<std::string> read_rate(const QueueOption& option, BodyValue value) {
    const std::string text = value.text();
    if (value.is(Kind::string) && (text.empty() || check_name(option.name, text))) {
        return json::quoted(text);
    }
    return fail(not_allowed(option.name, R"(a rate such as "100/m")", shown(value)));
}

Result<std::string> read_choice(const QueueOption& option, BodyValue value) {
    std::string allowed;
    for (const std::string_view choice : option.choices) {
        if (value.text() == choice) {
            return json::quoted(choice);
        }
        allowed.append(allowed.empty() ? "" : " or ").append(json::quoted(choice));
    }
    return fail(not_allowed(option.name, allowed, shown(value)));
}

/// The database checks the range and the number of the weights.
Result<std::string> read_weights(const QueueOption& option, BodyValue value) {
    if (!value.is(Kind::object)) {
        return fail(not_allowed(option.name, R"(an object such as {"gold-*":4})", shown(value)));
    }
    std::string weights;
    json::Writer out(weights);
    out.begin_object();
    for (const auto& member : value) {
        if (const auto valid = check_name("a key of weights", member.name); !valid) {
            return fail(valid.error());
        }
        const auto weight = member.value.integer();
        if (!weight) {
            return fail(not_allowed(option.name, "integers from 1 to 1000", shown(member.value)));
        }
        out.key(member.name).integer(*weight);
    }
    out.end_object();
    return weights;
}

/// Every name must be known, and options are either all at the top level or all in `options`.
Checked check_names(BodyValue root, BodyValue nested) {
    for (const auto& member : root) {
        const std::string name(member.name);
        if (name == "queue" || name == "mode" || name == "options" || is_queue_label(name) ||
            (name == "defaults" && root["mode"].text() == "declare")) {
            continue;
        }
        if (find_queue_option(name) == nullptr) {
            return configuration_error("unknown key \"" + name +
                                           "\"; allowed: queue, mode, options, " +
                                           queue_option_names(),
                                       name);
        }
        if (nested.given()) {
            return configuration_error(name + " must be inside options when options is present",
                                       name);
        }
    }
    for (const auto& member : nested) {
        const std::string name(member.name);
        if (!is_queue_label(name) && find_queue_option(name) == nullptr) {
            return configuration_error(
                "unknown option \"" + name + "\"; allowed: " + queue_option_names(), name);
        }
    }
    return {};
}

/// A label at the top level takes precedence over one among the options.
Checked write_labels(json::Writer& writer, BodyValue root, BodyValue options, bool merge) {
    for (const std::string_view name : kQueueLabels) {
        const BodyValue value =
            root[name].given() || !options[name].exists() ? root[name] : options[name];
        if (value.is(Kind::null) && merge) {
            writer.key(name).null();
        } else if (value.given()) {
            const auto label = value.is(Kind::string)
                                   ? read_label(name, value.text())
                                   : fail(not_allowed(name, "a string", shown(value)));
            if (!label) {
                return configuration_error(label.error(), name);
            }
            writer.key(name).string(*label);
        }
    }
    return {};
}

/// @param may_decrypt whether the request may switch encryption off
Checked write_options(json::Writer& writer, BodyValue options, bool merge, bool may_decrypt,
                      bool has_key) {
    for (const QueueOption& option : queue_options()) {
        const BodyValue value = options[option.name];
        if (option.needs_key && !may_decrypt &&
            (value.is(Kind::null) || value.boolean() == false)) {
            continue;
        }
        if (value.is(Kind::null) && (merge || option.kept_by_replace)) {
            writer.key(option.name).null();
        } else if (value.given()) {
            const auto checked = read_queue_option(option, value, has_key);
            if (!checked) {
                return configuration_error(checked.error(), option.name);
            }
            writer.key(option.name).raw(*checked);
        }
    }
    return {};
}

/// Writes the members of `options` or `defaults` of a declaration as an object.
Checked write_declared(std::string& out, BodyValue options, std::string_view name, bool has_key) {
    if (options.given() && !options.is(Kind::object)) {
        return configuration_error(std::string(name) + " must be an object, got " + shown(options),
                                   name);
    }
    json::Writer writer(out);
    writer.begin_object();
    return check_names({}, options)
        .and_then([&] { return write_labels(writer, {}, options, true); })
        .and_then([&] { return write_options(writer, options, true, true, has_key); })
        .transform([&] { writer.end_object(); });
}

} // namespace

Result<std::string> read_queue_option(const QueueOption& option, BodyValue value, bool has_key) {
    switch (option.type) {
    case Type::integer:
        return read_number(option, value);
    case Type::boolean:
        return read_flag(option, value, has_key);
    case Type::weights:
        return read_weights(option, value);
    case Type::text:
        break;
    }
    if (option.name == "rate" || option.name == "partitionRate") {
        return read_rate(option, value);
    }
    return option.choices.empty() ? read_word(option, value) : read_choice(option, value);
}

std::expected<Configuration, ConfigurationError>
read_configuration(std::string_view tenant, std::string_view body, bool merges, bool has_key) {
    if (body.size() > kMaxConfigureBodyBytes) {
        return configuration_error(
            Error{Errc::too_large,
                  formatted("a configure body must not exceed {} bytes, got {}",
                            kMaxConfigureBodyBytes, body.size()),
                  {}});
    }
    const auto root = BodyValue::parse_object(body);
    if (!root) {
        return std::unexpected(ConfigurationError{root.error(), {}, true});
    }
    BodyObject fields(root, {"queue", "mode", "options"});
    if (!fields["queue"].given()) {
        fields.reject("queue is required");
    }
    Configuration read;
    read.queue = fields.check(read_label("queue", fields.string("queue")));
    fields.check(check_fit(tenant, read.queue, {}, {}));
    if (!fields.ok()) {
        return configuration_error(fields.finish().error());
    }
    const BodyValue nested = fields["options"];
    if (nested.given() && !nested.is(Kind::object)) {
        return configuration_error("options must be an object, got " + shown(nested), "options");
    }
    if (auto known = check_names(*root, nested); !known) {
        return std::unexpected(known.error());
    }
    const std::string mode = fields["mode"].given() ? fields["mode"].text()
                             : merges               ? "merge"
                                                    : "replace";
    if (mode == "declare") {
        return check_names(*root, BodyValue::parse("{}").value()) // no options at the top level
            .and_then([&] {
                return write_declared(read.defaults_json.emplace(), (*root)["defaults"], "defaults",
                                      has_key);
            })
            .and_then([&] {
                return nested.given()
                           ? write_declared(read.options_json, nested, "options", has_key)
                           : Checked();
            })
            .transform([&] { return std::move(read); });
    }
    if (mode != "merge" && mode != "replace" && mode != "create") {
        return configuration_error(
            R"(mode must be "merge", "replace", "create" or "declare", got )" +
            shown(fields["mode"]));
    }
    const BodyValue options = nested.given() ? nested : *root;
    json::Writer writer(read.options_json);
    writer.begin_object().key("mode").string(mode);
    const bool merge = mode == "merge";
    // Queen MQ's clients name no mode, and send encryptionEnabled: false with every create().
    const bool may_decrypt = merge && fields["mode"].given();
    return write_labels(writer, *root, options, merge)
        .and_then([&] { return write_options(writer, options, merge, may_decrypt, has_key); })
        .transform([&] {
            writer.end_object();
            return std::move(read);
        });
}

std::optional<std::chrono::milliseconds> read_period(BodyObject& fields, std::string_view name,
                                                     std::int64_t min) {
    constexpr std::int64_t kLongestMs = 365 * 86'400'000LL;
    if (!fields[name].given()) {
        return std::nullopt;
    }
    const std::int64_t time = fields[name].integer().value_or(-1);
    if (time < min || time > kLongestMs) {
        fields.reject(formatted("{} must be a whole number from {} to {}", name, min, kLongestMs));
    }
    return std::chrono::milliseconds(time);
}

Declarer read_declarer(BodyObject& fields) {
    return {fields.uuid("worker"), fields.boolean("stopped", false)};
}

Result<broker::WorkerDeclaration> read_worker_declaration(std::string_view tenant,
                                                          std::string_view body, bool has_key) {
    if (body.size() > kMaxConfigureBodyBytes) {
        return fail(Errc::too_large, "the body is larger than 1 MiB");
    }
    BodyObject fields(
        body, {"queue", "owner", "retentionMs", "defaults", "options", "worker", "stopped"});
    broker::WorkerDeclaration read;
    read.queue = fields.check(read_label("queue", fields.required("queue")));
    fields.check(check_fit(tenant, read.queue, {}, {}));
    if (fields["owner"].given()) {
        read.owner = fields.required("owner");
        fields.check(check_name("owner", read.owner));
    }
    read.retention = read_period(fields, "retentionMs", 1).value_or(std::chrono::minutes(5));
    read.worker = read_declarer(fields);
    std::string defaults;
    std::string options;
    const auto valid =
        write_declared(defaults, fields["defaults"], "defaults", has_key).and_then([&] {
            return write_declared(options, fields["options"], "options", has_key);
        });
    if (valid) {
        read.defaults = defaults;
        read.options = fields["options"].given() ? std::optional(options) : std::nullopt;
    } else {
        read.error = as_label(valid.error().error.message);
    }
    return fields.finish(std::move(read));
}

} // namespace queen::http
