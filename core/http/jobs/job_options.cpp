#include "http/jobs/job_options.hpp"

#include "base/text/text.hpp"
#include "http/jobs/job_reader.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <array>
#include <cmath>

namespace queen::http {
namespace {

constexpr std::array<std::string_view, 9> kJobOptions{"taskName", "jobId",       "track",
                                                      "priority", "deduplicate", "debounceKey",
                                                      "delayMs",  "deliverAt",   "maxWaitMs"};

BodyValue option_value(std::string_view json) {
    return BodyValue::parse(json).value_or(BodyValue());
}

/// Empty unless the value is a string.
std::string option_text(std::string_view json) {
    const bool plain = json.starts_with('"') && !json.contains('\\');
    return plain ? std::string(json.substr(1, json.size() - 2)) : option_value(json).text();
}

/// Rounds up, so that nothing runs early. Larger values are beyond every limit anyway.
std::optional<std::chrono::milliseconds> option_duration(std::string_view json) {
    constexpr double kLargest = 1e15;
    const auto number = option_value(json).number();
    return number ? std::optional(std::chrono::milliseconds(static_cast<std::int64_t>(
                        *number < 0 ? -1 : std::ceil(std::min(*number, kLargest)))))
                  : std::nullopt;
}

} // namespace

std::optional<WallTime> parse_instant(std::string_view text) {
    constexpr std::size_t kDateLength = 10;
    const bool has_offset = text.find_first_of("Zz+-", kDateLength) != std::string_view::npos;
    const auto at = has_offset ? parse_time(text) : std::nullopt;
    return at >= WallTime{} ? at : std::nullopt;
}

std::string_view JobOptionReader::find(std::string_view name) noexcept {
    const auto* found = std::ranges::find(kJobOptions, name);
    return found == kJobOptions.end() ? std::string_view() : *found;
}

std::function<void(std::string_view, BodyValue)> JobOptionReader::collector() {
    return [this](std::string_view name, BodyValue value) {
        if (const std::string_view option = find(name); !option.empty()) {
            add(option, value.bytes());
        }
    };
}

std::string_view JobOptionReader::operator[](std::string_view name) const noexcept {
    const auto last = std::find_if(given_.rbegin(), given_.rend(),
                                   [name](const auto& given) { return given.first == name; });
    return last == given_.rend() || last->second == "null" ? std::string_view() : last->second;
}

void JobOptionReader::ignore(std::string_view name, std::string_view reason) const {
    if (check_ != nullptr) {
        check_->warn(std::string(name) + " is ignored because it is not " + std::string(reason));
    }
}

Result<bool> JobOptionReader::flag(std::string_view name) const {
    const std::string_view json = (*this)[name];
    if (!json.empty() && json != "true" && json != "false") {
        return fail(Errc::invalid_argument, std::string(name) + " must be a boolean");
    }
    return json == "true";
}

Result<JobFields> JobOptionReader::fields() const {
    static Uuid7 ids;
    JobFields job;
    if (const auto json = (*this)["priority"]; !json.empty()) {
        const auto priority = json.size() == 1 ? parse_int(json) : option_value(json).integer();
        if (!priority) {
            ignore("priority", "a whole number");
        }
        job.priority = clamp_priority(priority);
    }
    if (const auto json = (*this)["jobId"]; !json.empty()) {
        job.id = option_text(json);
        if (!check_name("jobId", job.id)) {
            return fail(Errc::invalid_argument,
                        "jobId must be a string of 1 to 255 bytes without control characters");
        }
    }
    const auto track = flag("track");
    if (!track) {
        return fail(track.error());
    }
    if (*track && job.id.empty()) {
        job.id = to_string(ids.next());
    }
    if (const auto json = (*this)["taskName"]; !json.empty()) {
        const std::string name = option_text(json);
        if (name.size() > kMaxLabelBytes) {
            return fail(Errc::invalid_argument, "taskName must have at most 255 bytes");
        }
        job.task = as_label(name);
    }
    return job;
}

Result<void> JobOptionReader::read_time(broker::PushItem& item, bool tolerates_past) const {
    const std::string_view delay = (*this)["delayMs"];
    const std::string_view at = (*this)["deliverAt"];
    if (!delay.empty() && !at.empty()) {
        return fail(Errc::invalid_argument, "delayMs and deliverAt cannot be combined");
    }
    if (!at.empty()) {
        item.at = parse_instant(option_text(at));
        if (!item.at) {
            return fail(Errc::invalid_argument,
                        "deliverAt must be a time with a UTC offset, such as 2030-01-31T09:00:00Z");
        }
    } else if (!delay.empty()) {
        const auto duration = option_duration(delay);
        if (duration >= std::chrono::milliseconds(0)) {
            item.delay = duration.value_or(item.delay);
        } else if (duration && tolerates_past) {
            ignore("delayMs", "0 or more");
        } else {
            return fail(Errc::invalid_argument, "delayMs must be a number, 0 or more");
        }
    }
    return {};
}

Result<void> JobOptionReader::read_debounce(Debounce& debounce) const {
    if (const auto json = (*this)["debounceKey"]; !json.empty()) {
        debounce.key = option_text(json);
        if (!check_name("debounceKey", debounce.key) ||
            debounce.key.size() > Debounce::kMaxKeyBytes) {
            return fail(Errc::invalid_argument, "debounceKey must be a string of 1 to 200 bytes "
                                                "without control characters");
        }
    }
    if (const auto json = (*this)["maxWaitMs"]; !json.empty()) {
        debounce.max_wait = option_duration(json);
        if (debounce.key.empty() || debounce.max_wait < std::chrono::milliseconds(0)) {
            return fail(Errc::invalid_argument,
                        "maxWaitMs must be a number, 0 or more, and needs debounceKey");
        }
    }
    return {};
}

Result<void> JobOptionReader::read(broker::PushItem& item, bool tolerates_past) const {
    if (given_.empty()) {
        return {};
    }
    auto job = fields();
    const auto deduplicate = flag("deduplicate");
    if (!job || !deduplicate) {
        return fail(job ? deduplicate.error() : job.error());
    }
    item.job = std::move(*job);
    item.deduplicate = *deduplicate;
    return read_time(item, tolerates_past).and_then([&] { return read_debounce(item.debounce); });
}

} // namespace queen::http
