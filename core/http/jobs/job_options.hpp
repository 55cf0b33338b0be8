// Reads the job options of a message, for every route. sql/functions/enqueue/enqueue.sql has the
// same rules.
#pragma once
#include "broker/push/segment_packer.hpp"
#include "http/parsing/body_value.hpp"
#include "http/parsing/request_check.hpp"

#include <functional>
#include <vector>

namespace queen::http {

/// Collects the options among the members of a message, and then validates them together. An
/// invalid option that decides when or how often the job runs is an error. Any other is ignored
/// with a warning, like an unknown field.
class JobOptionReader {
public:
    /// @param check may be null
    explicit JobOptionReader(RequestCheck* check) : check_(check) {}

    /// The name of an option as a constant; "" if there is no such option.
    static std::string_view find(std::string_view name) noexcept;
    /// @param name from find() @param json a valid JSON value, which must outlive the reader
    void add(std::string_view name, std::string_view json) { given_.emplace_back(name, json); }
    /// For the constructor of a BodyObject.
    std::function<void(std::string_view, BodyValue)> collector();
    void clear() noexcept { given_.clear(); }

    /// The JSON value of an option; "" if it is absent or null.
    std::string_view operator[](std::string_view name) const noexcept;
    /// The options that are stored with the message. With `track`, the id is generated.
    /// @errors invalid_argument
    Result<JobFields> fields() const;
    /// Sets all options of a pushed message.
    /// @param tolerates_past a negative delay counts as none, with a warning
    /// @errors invalid_argument
    Result<void> read(broker::PushItem& item, bool tolerates_past = false) const;

private:
    void ignore(std::string_view name, std::string_view reason) const;
    Result<bool> flag(std::string_view name) const;
    Result<void> read_time(broker::PushItem& item, bool tolerates_past) const;
    Result<void> read_debounce(Debounce& debounce) const;

    RequestCheck* check_;
    std::vector<std::pair<std::string_view, std::string_view>> given_;
};

/// A time with a UTC offset, so that nobody takes it for a local one, from 1970 on.
std::optional<WallTime> parse_instant(std::string_view text);

} // namespace queen::http
