#include "pluginhost/plugin_call.hpp"

#include "base/text/one_line.hpp"
#include "pluginhost/crash_report.hpp"

#include <algorithm>
#include <deque>
#include <mutex>
#include <utility>

namespace queen::pluginhost {
namespace {

thread_local const PluginCall* current_call = nullptr;
thread_local CallRecord* own_record = nullptr;

/// It is never destroyed, because threads may call plugins while the process exits.
struct Records {
    std::mutex mutex;
    std::deque<CallRecord> all;
};
Records& records() {
    static auto* const kRecords = new Records;
    return *kRecords;
}

CallRecord& record_of_thread() {
    if (own_record == nullptr) {
        prepare_thread_for_crash();
        const std::lock_guard lock(records().mutex);
        own_record = &records().all.emplace_back();
    }
    return *own_record;
}

void advance(CallRecord& record) noexcept {
    record.sequence.store(record.sequence.load(std::memory_order_relaxed) + 1,
                          std::memory_order_release);
}

template <std::size_t Size>
void assign(std::array<char, Size>& field, std::string_view text) noexcept {
    field[text.copy(field.data(), Size - 1)] = '\0';
}

template <std::size_t Size>
std::string text_of(const std::array<char, Size>& field) {
    return {field.begin(), std::ranges::find(field, '\0')};
}

} // namespace

std::string CallRecord::function_name() const {
    return text_of(function);
}

std::string CallRecord::plugin_name() const {
    return text_of(plugin);
}

std::string CallRecord::place() const {
    return is_in_call() ? latest_place() : "";
}

std::string CallRecord::latest_place() const {
    return " in " + one_line(function_name()) + "()";
}

int Stall::tick(const CallRecord& record, bool is_awaited) noexcept {
    const std::uint64_t before =
        std::exchange(sequence_, record.sequence.load(std::memory_order_acquire));
    ticks_ = sequence_ == before && (sequence_ % 2 == 1 || is_awaited) ? ticks_ + 1 : 0;
    return ticks_;
}

PluginCall::PluginCall(std::string_view plugin, std::string_view function) noexcept
    : plugin_(plugin), function_(function), outer_(std::exchange(current_call, this)) {
    if (outer_ == nullptr) {
        CallRecord& record = record_of_thread();
        assign(record.plugin, plugin);
        assign(record.function, function);
        advance(record);
    }
}

PluginCall::~PluginCall() {
    current_call = outer_;
    if (outer_ == nullptr) {
        advance(*own_record);
    }
}

const PluginCall* PluginCall::current() noexcept {
    return current_call;
}

void record_calls_in(CallRecord& record) noexcept {
    own_record = &record;
}

void visit_call_records(const std::function<void(const CallRecord&)>& visitor) {
    const std::lock_guard lock(records().mutex);
    std::ranges::for_each(records().all, visitor);
}

} // namespace queen::pluginhost
