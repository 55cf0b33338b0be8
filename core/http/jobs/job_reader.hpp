// The names of jobs and tasks in requests, and the checks of job options that need the broker.
#pragma once
#include "base/task.hpp"
#include "broker/jobs/jobs.hpp"
#include "broker/push/segment_packer.hpp"
#include "broker/timers/timer_op.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/request_check.hpp"
#include "settings/settings.hpp"

#include <map>
#include <span>

namespace queen::http {

class Call;

inline constexpr std::size_t kMaxLabelBytes = 255;

/// A task name or an error type as it is stored: at most 255 bytes, with U+FFFD in place of each
/// control character.
std::string as_label(std::string_view text);
std::string cut_between_characters(std::string text, std::size_t max_bytes);

Result<broker::JobName> job_in_path(const Call& call);
/// Also waits briefly for a job that is staged, for an operation that does not do so itself.
Task<Result<broker::JobName>> relayed_job_in_path(const Call& call);

/// A delayed message waits as a timer, so it has a timer's limits.
Result<void> check_delays(std::span<const broker::PushItem> items,
                          const settings::TimerSettings& limits);

/// The queues to which a request sends job fields.
class JobQueues {
public:
    explicit JobQueues(std::span<const broker::PushItem> items,
                       std::span<const broker::TimerOp> timers = {});

    bool empty() const noexcept { return queues_.empty(); }
    /// Makes sure that the queues of job ids track them, and creates those that are missing. Call
    /// it before anything is stored.
    ///
    /// A cumulative queue causes only a warning if no repetition depends on the id: it equals the
    /// transaction id or the debounce key, or belongs to a schedule. The libraries send such ids
    /// for every tracked task.
    /// @errors invalid_argument, and those of the database
    Task<Result<void>> require_tracking(Call& call) const;
    /// Adds a warning if one of the queues ignores a priority. Call it after the request has
    /// succeeded.
    Task<> warn(Call& call) const;

private:
    struct Used {
        bool priority = false, id = false, relies_on_id = false;
    };
    void add(const std::string& queue, const JobFields& job, bool relies_on_id);

    /// Owns the names, because storing a request may replace its items.
    std::map<std::string, Used> queues_;
};

/// Sets PushItem::first_sent, by the header with which a client marks a resend.
void note_first_sending(Call& call, std::span<broker::PushItem> items);

} // namespace queen::http
