#include "broker/spool/spool.hpp"

#include "base/await.hpp"
#include "base/text/formatted.hpp"

#include <algorithm>
#include <deque>
#include <utility>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using namespace spool;

constexpr auto kFirstBackoff = 100ms;
constexpr auto kMaxBackoff = 1000ms;
/// Keeps a record, with its encryption overhead, far below the 4 GiB that its header can describe.
constexpr std::size_t kMaxRequestBytes = 1u << 30;
constexpr std::size_t kSpooledOverhead = 128;

} // namespace

Spool::Spool(Dependencies dependencies, Options options)
    : with_(std::move(dependencies)), options_(std::move(options)),
      files_(options_.directory, with_.cipher), rules_(with_.database, with_.clock) {}

Task<Result<void>> Spool::start() {
    if (std::error_code ignored;
        options_.on_outage || std::filesystem::exists(options_.directory, ignored)) {
        if (const auto opened = files_.open(); !opened) {
            const auto message = "spool: " + opened.error().message;
            // Brokers with an external database may share the default data directory.
            if (options_.on_outage || opened.error().code != Errc::conflict) {
                co_return fail(opened.error().code, message);
            }
            with_.warn(message);
        }
    }
    co_await rules_.refresh();
    running_ = true;
    maintenance_changed();
    co_return Result<void>();
}

Task<> Spool::stop() {
    running_ = false;
    return suspend(
        [this](const Resume<void>& resume) { post([this, resume] { stopped_ = resume; }); });
}

void Spool::maintenance_changed() {
    update_bypass();
    queues_changed();
}

void Spool::queues_changed() {
    if (running_ && !bypass_) {
        post([this] {
            next_refresh_ = {};
            list_is_stale_ = true;
        });
    }
}

SpoolStatus Spool::status() const {
    const std::lock_guard lock(mutex_);
    const auto usage = files_.usage();
    SpoolStatus status = status_;
    status.messages = usage.messages;
    status.bytes = usage.bytes;
    status.files = usage.files;
    status.rejected_messages = usage.rejected_messages;
    status.damaged_files = usage.damaged_files;
    return status;
}

void Spool::update_bypass() {
    const std::lock_guard lock(mutex_); // so that an older value cannot overwrite a newer one
    bypass_ = !options_.on_outage && !with_.maintenance() && files_.usage().files == 0;
}

Task<PushResults> Spool::push(PushRequest& request) {
    return bypass_ ? with_.store(request) : store_or_spool(request);
}

Task<PushResults> Spool::store_or_spool(PushRequest& request) {
    Job job{request};
    job.partitions.reserve(request.items.size());
    for (const auto& item : request.items) {
        job.partitions.push_back(hash_partition(request.tenant, item.queue, item.partition));
    }
    if (must_spool(job)) {
        job.deadline = with_.clock.now() + kDrainWait;
        const bool finished = co_await enqueue(job);
        if (finished) {
            co_return std::move(job.results);
        }
    }
    job.results = co_await with_.store(request);
    if (options_.on_outage && running_ && std::ranges::any_of(job.results, is_outage)) {
        // The attempt may have committed. With the same ids, replay then finds duplicates.
        for (std::size_t i = 0; i < job.results.size(); ++i) {
            request.items[i].message_id = job.results[i].message_id;
            request.items[i].transaction_id = job.results[i].transaction_id;
        }
        job.deadline = with_.clock.now();
        co_await enqueue(job);
    }
    co_return std::move(job.results);
}

bool Spool::must_spool(const Job& job) const {
    return !job.results.empty() || with_.maintenance() || files_.contains(job.partitions);
}

Task<bool> Spool::enqueue(Job& job) {
    return suspend<bool>([this, &job](Resume<bool> resume) {
        std::unique_lock lock(mutex_);
        incoming_.push_back({&job, std::move(resume)});
        if (incoming_.size() > 1) {
            return; // the jobs that arrive during one fsync share the next
        }
        lock.unlock();
        post([this] {
            const std::lock_guard again(mutex_);
            std::ranges::move(incoming_, std::back_inserter(waiting_));
            incoming_.clear();
        });
    });
}

/// Runs `task` on the spool's thread and then acts on the new state.
void Spool::post(std::function<void()> task) {
    with_.thread.at(with_.clock.now(), [this, task = std::move(task)] {
        task();
        step();
    });
}

void Spool::step() {
    start_refresh();
    replay();
    dispatch();
    if (stopped_ && !replay_in_flight_) {
        (*std::exchange(stopped_, std::nullopt))();
    }
}

void Spool::wake_at(SteadyTime when) {
    if (timer_) {
        if (timer_->first <= when) {
            return;
        }
        with_.thread.cancel(timer_->second);
    }
    timer_.emplace(when, with_.thread.at(when, [this] {
        timer_.reset();
        step();
    }));
}

void Spool::start_refresh() {
    if (bypass_ || !running_ || refresh_started_) {
        return;
    }
    const auto now = with_.clock.now();
    if (now < next_refresh_) {
        wake_at(next_refresh_);
        return;
    }
    refresh_started_ = now;
    next_refresh_ = now + WriteRules::kRefreshInterval;
    spawn(refresh());
}

Task<> Spool::refresh() {
    co_await rules_.refresh();
    post([this] {
        refresh_started_.reset();
        list_is_stale_ = list_is_stale_ && next_refresh_ == SteadyTime{};
    });
}

/// Sends each waiting job to the database or to disk, or lets it wait longer.
void Spool::dispatch() {
    auto deadline = SteadyTime::max();
    for (auto& waiting : std::exchange(waiting_, {})) {
        if (must_spool(*waiting.job)) {
            deadline = std::min(deadline, waiting.job->deadline);
            waiting_.push_back(std::move(waiting));
        } else {
            with_.workers.post([resume = waiting.resume] { resume(false); });
        }
    }
    if (waiting_.empty()) {
        return;
    }
    const auto now = with_.clock.now();
    const bool draining = replay_in_flight_ && backoff_ == 0ms && !with_.maintenance();
    auto write_at = draining ? deadline : now;
    if (refresh_started_) { // a stale list could miss a queue that was just encrypted
        const Nanoseconds wait = list_is_stale_ ? WriteRules::kRefreshInterval : kDrainWait;
        write_at = std::max<SteadyTime>(write_at, *refresh_started_ + wait);
    }
    if (write_at <= now) {
        write(std::exchange(waiting_, {}));
    }
    wake_at(write_at); // to write then, or to replay what was just written
}

/// Writes the jobs with one fsync.
void Spool::write(const std::vector<Waiting>& jobs) {
    const auto usage = files_.usage();
    const auto used = usage.bytes + usage.failed_bytes;
    Files::Records batch;
    std::vector<Waiting> included;
    for (const Waiting& waiting : jobs) {
        const auto record = encode(*waiting.job);
        if (!record) {
            finish(waiting, fail(record.error()));
        } else if (record->bytes.empty()) {
            finish(waiting, {});
        } else if (used + batch.bytes.size() + record->bytes.size() > options_.max_bytes) {
            set_error(&SpoolStatus::write_failing, "write", "spool.max_size is reached");
            finish(waiting, fail(Errc::overloaded, "the spool is full"));
        } else if (with_.has_room && !with_.has_room(batch.bytes.size() + record->bytes.size())) {
            set_error(&SpoolStatus::write_failing, "write",
                      "the database needs the rest of the disk");
            finish(waiting, fail(Errc::overloaded, "the spool's disk is full"));
        } else {
            batch.bytes += record->bytes;
            batch.partitions.insert(batch.partitions.end(), record->partitions.begin(),
                                    record->partitions.end());
            included.push_back(waiting);
        }
    }
    if (included.empty()) {
        return;
    }
    auto written = files_.append(batch);
    update_bypass();
    set_error(&SpoolStatus::write_failing, "write", written ? "" : written.error().message);
    if (!written) { // producers do not get to see server paths
        written = written.error().code == Errc::overloaded
                      ? fail(Errc::overloaded, "the spool's disk is full")
                      : fail(Errc::internal, "cannot write to the spool; see the broker's log");
    }
    for (const Waiting& waiting : included) {
        finish(waiting, written);
    }
}

/// Encodes the items that still need storing and marks their results as `buffered`.
Result<Files::Records> Spool::encode(Job& job) {
    auto& request = job.request;
    const bool attempted = !job.results.empty();
    job.results.resize(request.items.size());
    const auto layout = lay_out(request.items, ids_);
    const auto writable = rules_.check_not_frozen(request.tenant);
    Files::Records record;
    std::vector<Message> messages;
    std::deque<std::string> buffers; // what the messages point to
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < request.items.size(); ++i) {
        const auto& item = request.items[i];
        auto& result = job.results[i];
        if (attempted && !is_outage(result)) {
            continue;
        }
        if (const auto leader = layout.slots[i].leader; leader != i) {
            result = job.results[leader];
            continue;
        }
        result = {};
        result.message_id = layout.slots[i].message_id;
        result.transaction_id = item.transaction_id;
        auto allowed = writable && with_.cipher == nullptr
                           ? rules_.check_clear_text(request.tenant, item.queue)
                           : writable;
        if (!allowed) {
            result.cause = allowed.error().code;
            result.error = std::move(allowed.error().message);
            continue;
        }
        result.status = PushStatus::buffered;
        const auto content = item.content(buffers.emplace_back(), true);
        messages.push_back({request.tenant, item.queue, item.partition,
                            Frame{result.message_id, item.trace_id, item.transaction_id,
                                  request.producer_sub, content}});
        record.partitions.push_back(job.partitions[i]);
        bytes += kSpooledOverhead + item.queue.size() + item.partition.size() +
                 item.transaction_id.size() + request.producer_sub.size() + content.size();
    }
    if (bytes > kMaxRequestBytes) {
        return fail(Errc::too_large, "a request larger than 1 GiB cannot be spooled");
    }
    if (with_.cipher != nullptr) {
        for (Message& message : messages) {
            std::string payload;
            if (!rules_.check_clear_text(message.tenant, message.queue)) {
                payload += kEncryptedQueueMark;
            }
            payload += message.frame.payload;
            message.frame.payload = buffers.emplace_back(with_.cipher->seal(payload));
            message.frame.encrypted = true;
        }
    }
    if (!messages.empty()) {
        record.bytes = encode_record(messages);
    }
    return record;
}

void Spool::finish(const Waiting& waiting, const Result<void>& written) {
    std::uint64_t count = 0;
    for (auto& result : waiting.job->results) {
        if (result.status != PushStatus::buffered) {
            continue;
        }
        ++count;
        if (!written) {
            result.status = PushStatus::failed;
            result.cause = written.error().code;
            result.error = written.error().message;
        }
    }
    {
        const std::lock_guard lock(mutex_);
        (written ? status_.buffered : status_.not_buffered) += count;
    }
    with_.workers.post([resume = waiting.resume] { resume(true); });
}

/// Advances until a request is in flight or nothing can be done now.
void Spool::replay() {
    while (!replay_in_flight_ && !files_.empty()) {
        if (with_.clock.now() < next_replay_) {
            wake_at(next_replay_);
            return;
        }
        Result<void> advanced;
        if (replay_ && replay_->done()) {
            advanced = remove_file();
        } else if (!running_ || with_.maintenance()) {
            return;
        } else if (!replay_) {
            advanced = load_file();
        } else {
            replay_in_flight_ = true;
            spawn(send_replay(replay_->next_request()));
        }
        if (!advanced) {
            record_replay(advanced.error().message);
        }
    }
}

Task<> Spool::send_replay(PushRequest request) {
    co_await switch_to(with_.workers);
    auto results = co_await with_.store(request);
    post([this, results = std::move(results)] {
        replay_in_flight_ = false;
        record_replay(replay_->record(results));
    });
}

Result<void> Spool::load_file() {
    auto bytes = files_.read_oldest();
    if (!bytes && bytes.error().code != Errc::not_found) {
        return fail(bytes.error());
    }
    const auto prefix = "spool: " + files_.oldest_path().string();
    if (!bytes) {
        with_.warn(prefix + " was removed before replay; its messages are not delivered");
    }
    const Contents& contents =
        replay_.emplace(std::move(bytes).value_or(""), with_.cipher).contents();
    if (contents.damaged) {
        with_.warn(prefix + " is damaged; replaying its intact records and moving it to failed/");
    } else if (contents.torn) {
        with_.warn(prefix + " ends in an incomplete write, which is ignored");
    }
    return {};
}

Result<void> Spool::remove_file() {
    const auto name = files_.oldest_path().filename().string();
    auto removed = files_.remove_oldest(replay_->rejected(), replay_->contents().damaged);
    if (!removed) {
        return removed;
    }
    if (const auto rejected = replay_->rejected().partitions.size(); rejected > 0) {
        with_.warn(formatted("spool: could not store {} messages, which are kept in failed/{}: {}",
                             rejected, name, replay_->rejection_reason()));
    }
    replay_.reset();
    record_replay(std::nullopt);
    if (files_.empty()) {
        set_error(&SpoolStatus::write_failing, "write", "");
    }
    update_bypass();
    return {};
}

void Spool::record_replay(const std::optional<std::string>& error) {
    backoff_ = error ? std::clamp(2 * backoff_, kFirstBackoff, kMaxBackoff) : 0ms;
    next_replay_ = with_.clock.now() + backoff_;
    set_error(&SpoolStatus::replay_failing, "replay", error.value_or(""));
}

/// Logs only the first error of a series.
void Spool::set_error(bool SpoolStatus::* field, const char* action, const std::string& error) {
    std::unique_lock lock(mutex_);
    const bool first = !std::exchange(status_.*field, !error.empty());
    lock.unlock();
    if (first && !error.empty()) {
        with_.warn(std::string("spool: ") + action + " failed: " + error);
    }
}

} // namespace queen::broker
