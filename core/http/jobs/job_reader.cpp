#include "http/jobs/job_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/jobs/queue_modes.hpp"
#include "broker/jobs/staged_jobs.hpp"
#include "broker/produce/delayed_push.hpp"
#include "http/routing/call.hpp"
#include "model/names.hpp"

namespace queen::http {
namespace {

/// Bounds the lookups that a request with many queues makes only for a warning.
constexpr std::size_t kMaxCheckedQueues = 16;

} // namespace

std::string as_label(std::string_view text) {
    std::string label(text.substr(0, kMaxLabelBytes + 1));
    for (std::size_t i = 0; i < label.size(); ++i) {
        const auto c = static_cast<unsigned char>(label[i]);
        const bool is_c1 = c == 0xC2 && static_cast<unsigned char>(label[i + 1]) < 0xA0;
        if (c < 0x20 || c == 0x7F || is_c1) {
            label.replace(i, is_c1 ? 2 : 1, "\xEF\xBF\xBD");
        }
    }
    return cut_between_characters(std::move(label), kMaxLabelBytes);
}

std::string cut_between_characters(std::string text, std::size_t max_bytes) {
    if (text.size() > max_bytes) {
        while ((static_cast<unsigned char>(text[max_bytes]) & 0xC0) == 0x80) {
            --max_bytes;
        }
        text.resize(max_bytes);
    }
    return text;
}

Result<broker::JobName> job_in_path(const Call& call) {
    const broker::JobName job{call.tenant(), call.parameter("queue"), call.parameter("jobId")};
    return check_name("jobId", job.id).transform([&job] { return job; });
}

Task<Result<broker::JobName>> relayed_job_in_path(const Call& call) {
    QUEEN_TRY(const auto job, job_in_path(call));
    QUEEN_CHECK(broker::await_staged_job(call.engine(), job));
    co_return job;
}

Result<void> check_delays(std::span<const broker::PushItem> items,
                          const settings::TimerSettings& limits) {
    for (std::size_t i = 0; i < items.size(); ++i) {
        const broker::PushItem& item = items[i];
        const auto horizon = std::chrono::floor<std::chrono::milliseconds>(limits.max_horizon);
        if (item.delay > horizon || item.debounce.max_wait > horizon) {
            return fail(Errc::invalid_argument,
                        formatted("{} of item {} must not exceed {}",
                                  item.delay > horizon ? "delayMs" : "maxWaitMs", i,
                                  limits.max_horizon.count()));
        }
        if (item.at && *item.at - SystemClock::wall() > horizon) {
            return fail(Errc::invalid_argument,
                        formatted("deliverAt of item {} must not be more than {} ms from now", i,
                                  horizon.count()));
        }
        if (broker::is_delayed(item) && std::ssize(item.payload) > limits.max_payload) {
            return fail(Errc::too_large,
                        formatted("the payload of the delayed item {} must not exceed {} bytes", i,
                                  limits.max_payload));
        }
    }
    return {};
}

JobQueues::JobQueues(std::span<const broker::PushItem> items,
                     std::span<const broker::TimerOp> timers) {
    for (const broker::PushItem& item : items) {
        const std::string& id = item.job.id;
        add(item.queue, item.job, id != item.transaction_id && id != item.debounce.key);
    }
    for (const broker::TimerOp& timer : timers) {
        add(timer.queue, timer.job, timer.job.id != timer.transaction_id && !timer.recurs());
    }
}

void JobQueues::add(const std::string& queue, const JobFields& job, bool relies_on_id) {
    if (!job.id.empty() || job.priority > 0) {
        Used& used = queues_[queue];
        used.priority = used.priority || job.priority > 0;
        used.id = used.id || !job.id.empty();
        used.relies_on_id = used.relies_on_id || (relies_on_id && !job.id.empty());
    }
}

Task<Result<void>> JobQueues::require_tracking(Call& call) const {
    const broker::Engine& engine = call.engine();
    for (const auto& [queue, used] : queues_) {
        if (!used.id) {
            continue;
        }
        QUEEN_TRY(const auto mode,
                  engine.queue_modes.find(engine.database, call.tenant(), queue,
                                          broker::QueueMode::individual, engine.clock.now()));
        if (mode != broker::QueueMode::cumulative) {
            continue;
        }
        if (used.relies_on_id) {
            co_return fail(Errc::invalid_argument,
                           "queue " + queue +
                               " has cumulative acks, so it cannot track a job; give it ackMode "
                               "individual or ordering none, or omit jobId and track");
        }
        call.check().warn("jobId is ignored because the queue has neither ackMode individual nor "
                          "ordering none");
    }
    co_return {};
}

Task<> JobQueues::warn(Call& call) const {
    using broker::QueueMode;
    const broker::Engine& engine = call.engine();
    std::size_t checked = 0;
    for (const auto& [queue, used] : queues_) {
        if (!used.priority || ++checked > kMaxCheckedQueues) {
            continue;
        }
        const auto mode = co_await engine.queue_modes.find(
            engine.database, call.tenant(), queue, QueueMode::unordered, engine.clock.now());
        if (!mode) {
            co_return;
        }
        if (*mode != QueueMode::unordered) {
            call.check().warn("priority is ignored because the queue does not have ordering none");
        }
    }
}

void note_first_sending(Call& call, std::span<broker::PushItem> items) {
    constexpr std::int64_t kOldestMs = std::int64_t{1} << 40; // beyond every dedup window
    const std::chrono::milliseconds age(std::clamp<std::int64_t>(
        parse_int(call.request().header("x-queen-resent-after")).value_or(0), 0, kOldestMs));
    const SteadyTime first_sent = SystemClock::instance().now() - age;
    for (broker::PushItem& item : items) {
        item.first_sent = first_sent;
    }
}

} // namespace queen::http
