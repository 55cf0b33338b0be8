// Priorities, tracked jobs, their steps and limits, compared with a model under random
// operations.
#include "sql/deliveries_fixture.hpp"

#include <gtest/gtest-spi.h>

#include <algorithm>
#include <array>
#include <map>
#include <random>

namespace queen::test {
namespace {

// No deadline falls on a step of the clock.
constexpr int kJobLeaseSeconds = 10, kJobDelaySeconds = 4, kJobStepSeconds = 3;
constexpr int kJobLongDelaySeconds = 3'601, kJobIds = 14, kJobRetries = 2;

struct JobsCase {
    const char* options;
    int max_in_flight;
    unsigned seed;
    Mutation mutation{};
};

class JobsModel : public DeliveryTest, public testing::WithParamInterface<JobsCase> {
protected:
    JobsModel()
        : DeliveryTest(GetParam().mutation.function != nullptr ? Database::own : Database::shared) {
    }

    struct Message {
        int priority;
        std::string job;
        std::string outcome{}; ///< empty while it is unfinished
        std::string lease{};
        int visible_at = 0;
        int attempts = 0, failures = 0;
        std::string earlier_lease{};
        std::map<std::string, std::string> steps{};
    };

    int pick(int low, int high) { return std::uniform_int_distribution(low, high)(random_); }
    std::string any_job() { return "j" + std::to_string(pick(1, kJobIds)); }
    bool running(const Message& message) const {
        return !message.lease.empty() && message.visible_at > now_;
    }
    bool visible(const Message& message) const {
        return message.outcome.empty() && message.visible_at <= now_ &&
               std::ranges::none_of(messages_, [&](const Message& predecessor) {
                   return predecessor.outcome == "cancelled" && predecessor.job == message.job &&
                          running(predecessor);
               });
    }

    std::string state_of(const std::string& job) const {
        const auto found = jobs_.find(job);
        if (found == jobs_.end()) {
            return "";
        }
        const Message& message = messages_.at(found->second);
        if (!message.outcome.empty()) {
            return message.outcome;
        }
        return running(message) ? "running" : message.attempts > 0 ? "retrying" : "waiting";
    }
    bool unfinished_job(const std::string& job) const {
        return jobs_.contains(job) && messages_.at(jobs_.at(job)).outcome.empty();
    }

    void produce() {
        std::vector<std::int64_t> priorities;
        Strings jobs;
        std::string duplicates;
        for (int i = 0, count = pick(1, 5); i < count; ++i) {
            const std::string job = pick(0, 2) == 0 ? "" : any_job();
            if (!job.empty() && (unfinished_job(job) || std::ranges::count(jobs, job) > 0)) {
                duplicates += " " + std::to_string(i);
            }
            priorities.push_back(std::max(pick(-3, 5), 0));
            jobs.push_back(job);
        }
        const std::string result = sql.one(
            R"(select concat_ws(' ', a.status, nullif(array_to_string(a.frames, ' '), ''))
               from (select string_agg(uuid_send(gen_random_uuid()), '') as hashes,
                            array_agg((n - 1, priority, nullif(job, ''), 'm', null)::queen.job_frame_v2) as jobs
                     from unnest($2::int[], $3::text[]) with ordinality u (priority, job, n)) s,
                    unnest(queen.log_append_v3(
                        array[queen._plain_segment($1, 'q', 'p', s.hashes, 'x', false, -2, s.jobs)],
                        true, null)) a)",
            {kTenant, priorities, jobs});
        ASSERT_EQ(result, duplicates.empty() ? "queued" : "duplicate" + duplicates);
        for (std::size_t i = 0; i < jobs.size() && duplicates.empty(); ++i) {
            if (!jobs[i].empty()) {
                jobs_[jobs[i]] = messages_.size();
            }
            messages_.push_back({unordered_ ? static_cast<int>(priorities[i]) : 0, jobs[i]});
        }
    }

    /// How many messages a pop of that size has to get.
    std::ptrdiff_t expected_batch(int size) const {
        const auto can_run = [&](const Message& message) { return visible(message); };
        const auto leased = std::ranges::count_if(messages_, [&](auto& m) { return running(m); });
        const int limit = GetParam().max_in_flight;
        EXPECT_TRUE(limit == 0 || leased <= limit);
        const std::ptrdiff_t room = limit > 0 ? limit - leased : size;
        return std::min({std::ptrdiff_t{size}, room, std::ranges::count_if(messages_, can_run)});
    }

    /// A claim hides a job for a moment while it waits for its predecessor. The model has no such
    /// pause.
    void end_pauses() {
        sql.query("select queen.retry_job_v1($1, 'q', job_id) from queen.jobs j where follows is "
                  "not null "
                  "and outcome is null and ((queen._job_status(j)).run).first_at is null",
                  {kTenant});
    }

    void consume() {
        end_pauses();
        const std::string lease = "w" + std::to_string(++leases_);
        const int size = pick(1, 6);
        const auto expected = expected_batch(size);
        const auto rows = sql.query(
            "select o, c.priority, coalesce((select id from unnest(c.jobs) where \"offset\" = o), "
            "''), c.failures from " +
                claimed_messages(),
            arguments({.workers = {lease},
                       .messages = size,
                       .lease = kJobLeaseSeconds,
                       .group = "__QUEUE_MODE__"}));
        int lowest = 5;
        for (std::size_t i = 0; i < rows.size(); ++i) {
            Message& message = messages_.at(static_cast<std::size_t>(rows.integer(i, 0)));
            ASSERT_TRUE(visible(message)) << rows.get(i, 0) << " is " << message.outcome;
            EXPECT_EQ(rows.integer(i, 1), message.priority);
            EXPECT_EQ(rows.get(i, 2), message.job);
            EXPECT_EQ(rows.integer(i, 3), message.failures);
            message.earlier_lease = std::exchange(message.lease, lease);
            message.visible_at = now_ + kJobLeaseSeconds;
            ++message.attempts;
            lowest = std::min(lowest, message.priority);
        }
        if (unordered_) {
            EXPECT_EQ(std::ssize(rows), expected);
            EXPECT_TRUE(std::ranges::none_of(
                messages_, [&](auto& left) { return visible(left) && left.priority > lowest; }));
        }
    }

    void acknowledge(std::size_t offset, const std::string& status) {
        Message& message = messages_[offset];
        const int delay = pick(0, 7) == 0 ? kJobLongDelaySeconds : kJobDelaySeconds;
        const bool cancelled = message.outcome == "cancelled";
        const bool dies = !cancelled && (status == "dlq" ||
                                         (status == "failed" && message.failures >= kJobRetries));
        std::vector<SqlArg> names{kTenant, pid(), message.lease, static_cast<std::int64_t>(offset)};
        const bool shortcut = status == "completed" && pick(0, 1) == 0 &&
                              sql.yes(R"(select count(*) = 1 from tests.consume(
                           array[($1, $2, '__QUEUE_MODE__', $3, queen._span($4, $4), true)::queen.completion],
                           '{}', '{}', false, null, true))",
                                      names);
        names.insert(names.end(), {status, 1000 * delay, kJobRetries});
        if (!shortcut) {
            EXPECT_EQ(sql.one(R"(select coalesce(error, outcomes[1]) from queen.log_ack_v3(
                array[(1, $1, $2, '__QUEUE_MODE__', $3, null, $4, $5, 'oops', $6, null, null, null, $7, 't',
                       'E')::queen.ack_v2], true,
                array[($2, $4, $2, 'm', $2, '', 'x', false, now())::queen.failed_message], true))",
                              names),
                      dies ? "filed" : "applied");
        }
        message.visible_at = now_ + delay;
        if (status == "extend") {
            return;
        }
        message.earlier_lease = std::exchange(message.lease, "");
        message.attempts -= status == "postponed" ? 1 : 0;
        message.failures += status == "failed" ? 1 : 0;
        message.outcome = status == "completed" ? status : dies ? "dead" : message.outcome;
    }

    /// Only the lease that holds a tracked job can write, and the first write wins.
    void save_step(std::size_t offset) {
        Message& message = messages_[offset];
        const bool stale = !message.earlier_lease.empty() && pick(0, 1) == 0;
        const std::string name = "s" + std::to_string(pick(1, 2));
        const std::string value = std::to_string(pick(1, 1000));
        std::string expected = stale                            ? "lost"
                               : message.outcome == "cancelled" ? "cancelled"
                               : message.job.empty()            ? "rejected"
                                                                : "saved";
        if (expected == "saved" && !message.steps.try_emplace(name, value).second) {
            expected = "exists " + message.steps[name];
        }
        EXPECT_EQ(
            sql.one(
                R"(select concat_ws(' ', status, case when status = 'exists' then convert_from(records[1].value, 'UTF8') end)
                             from queen.write_steps_v3($1, array[($2, $3, $4, 'step', $5, null, convert_to($6, 'UTF8'), false, 0,
                                                                  0, null, false, 0, '{}', null, null, null, null, false)::queen.step_request_v2]))",
                {kTenant, pid(), static_cast<std::int64_t>(offset),
                 stale ? message.earlier_lease : message.lease, name, value}),
            expected);
    }

    void work() {
        constexpr std::array kStatuses{"completed", "completed", "completed", "failed", "failed",
                                       "retry",     "postponed", "extend",    "dlq"};
        for (std::size_t i = 0; i < messages_.size(); ++i) {
            if (running(messages_[i]) && !messages_[i].job.empty() && pick(0, 7) == 0) {
                cancel(messages_[i].job);
            }
            if (running(messages_[i]) && pick(0, 1) == 0) {
                save_step(i);
            }
            if (const auto choice = static_cast<std::size_t>(pick(0, 11));
                running(messages_[i]) && choice < kStatuses.size()) {
                acknowledge(i, kStatuses.at(choice));
                if (!messages_[i].job.empty() && pick(0, 3) == 0) {
                    retry(messages_[i].job);
                }
            }
        }
    }

    void cancel(const std::string& job) {
        sql.query("select queen.cancel_job_v1($1, 'q', $2)", {kTenant, job});
        if (unfinished_job(job)) {
            messages_[jobs_[job]].outcome = "cancelled";
        }
    }

    void retry(const std::string& job) {
        EXPECT_EQ(sql.query("select state from queen.retry_job_v1($1, 'q', $2)", {kTenant, job})
                      .column(0),
                  state_of(job));
        if (state_of(job) == "retrying" || state_of(job) == "waiting") {
            messages_[jobs_[job]].visible_at = now_;
        }
    }

    void remove_all() {
        purge();
        for (Message& message : messages_) {
            message.lease.clear();
            message.outcome = message.outcome.empty() ? "removed" : message.outcome;
        }
    }

    void step() {
        const int action = pick(0, 59);
        if (action < 14) {
            produce();
        } else if (action < 30) {
            consume();
        } else if (action < 40) {
            work();
        } else if (action < 48) {
            clock(now_ += kJobStepSeconds);
        } else if (action < 53) {
            cancel(any_job());
        } else if (action < 56) {
            retry(any_job());
        } else if (action < 59) {
            sql.query("select queen.log_retention_step_v1(id, null, queen._clock(), 100), "
                      "queen.forget_step_v1() from queen.log_partitions");
        } else {
            remove_all();
        }
    }

    void expect_states() {
        const auto rows =
            sql.query("select 'j' || n, job ->> 'state' from generate_series(1, $2::int) n "
                      "left join queen.job_v2($1, 'q', 'j' || n) on true",
                      {kTenant, kJobIds});
        for (std::size_t i = 0; i < rows.size(); ++i) {
            const bool may_be_forgotten = now_ > 86'400 && !unfinished_job(rows.get(i, 0));
            if (!may_be_forgotten || !rows.get(i, 1).empty()) {
                EXPECT_EQ(rows.get(i, 1), state_of(rows.get(i, 0))) << rows.get(i, 0);
            }
        }
    }

    void follow_the_model();

    const bool unordered_ = std::string_view(GetParam().options).find("none") != std::string::npos;
    std::mt19937 random_{GetParam().seed};
    std::vector<Message> messages_;
    std::map<std::string, std::size_t> jobs_; ///< the latest message of each id
    int now_ = 0;
    int leases_ = 0;
};

void JobsModel::follow_the_model() {
    configure("q", GetParam().options);
    for (int i = 0; i < 1200 && !HasFailure(); ++i) {
        SCOPED_TRACE(i);
        step();
        expect_states();
    }
    for (std::size_t i = 0; i < 4 * messages_.size() && !HasFailure(); ++i) {
        if (std::ranges::none_of(messages_,
                                 [](auto& message) { return message.outcome.empty(); })) {
            break;
        }
        clock(now_ += kJobLongDelaySeconds + 2);
        consume();
        work();
    }
    EXPECT_EQ(std::ranges::count(messages_, "", &Message::outcome), 0) << "every job has finished";
    expect_states();

    clock(now_ += kJobLongDelaySeconds + 2);
    consume();                               // drops the cancelled messages that are left
    sql.script("delete from queen.log_dlq"); // a dead job is kept as long as its dead letter
    for (int day = 0; day < 3; ++day) {
        clock(now_ += 90'000);
        sql.query("select queen.forget_step_v1()");
    }
    EXPECT_EQ(sql.integer("select count(*) from queen.jobs"), 0);
    EXPECT_EQ(sql.integer("select count(*) from queen.job_steps"), 0);
}

TEST_P(JobsModel, StatesOrderAndTheLimitFollowTheModel) {
    follow_the_model();
}

INSTANTIATE_TEST_SUITE_P(
    Seeds, JobsModel,
    testing::Values(
        JobsCase{R"({"ordering": "none"})", 0, 1}, JobsCase{R"({"ordering": "none"})", 0, 2},
        JobsCase{R"({"ordering": "none", "maxInFlight": 1})", 1, 3},
        JobsCase{R"({"ordering": "none", "maxInFlight": 7})", 7, 4},
        JobsCase{R"({"ackMode": "individual"})", 0, 5},
        JobsCase{R"({"ackMode": "individual"})", 0, 6},
        JobsCase{R"({"ordering": "none", "maxRunning": 3})", 3, 7},
        JobsCase{R"({"ordering": "none", "maxRunning": 8, "maxInFlight": 5, "keyed": true})", 5,
                 8}),
    [](const auto& test) { return std::to_string(test.param.seed); });

class BrokenJobs : public JobsModel {};

TEST_P(BrokenJobs, IsCaught) {
    expect_caught(GetParam().mutation, 1, [&](unsigned) {
        testing::TestPartResultArray failures;
        try {
            const testing::ScopedFakeTestPartResultReporter intercept(&failures);
            follow_the_model();
        } catch (const std::exception&) {
            return true;
        }
        return failures.size() > 0;
    });
}

JobsCase broken(const char* function, const char* from, const char* to) {
    return {R"({"ordering": "none", "maxInFlight": 7})", 7, 4, {function, from, to}};
}

INSTANTIATE_TEST_SUITE_P(
    Mutations, BrokenJobs,
    testing::Values(broken("_run_is_leased", "r.lease IS NOT NULL AND ", ""),
                    broken("_released", "p_run.attempts - ", "p_run.attempts + "),
                    broken("_after_nack", "p_run.failures + 1", "p_run.failures"),
                    broken("_fate", "p_failures < ", "p_failures <= "),
                    broken("_run_outcome", "WHEN p_job.outcome = 'cancelled' THEN 'withdrawn'", ""),
                    broken("_shared_runs", "0), 0, -1)", "0), 0, 1)"),
                    broken("_lock_keys", "queen._limits_keys(q)", "false"),
                    broken("_finish_jobs", "j.outcome = 'cancelled' AND", "false AND"),
                    broken("_frame_meaning", "IF queen._is_unfinished(",
                           "IF false AND queen._is_unfinished("),
                    broken("_hasten_jobs", "c.unfinished > 0", "false"),
                    broken("_fenced_job", "o_run.lease IS DISTINCT FROM p_lease", "false"),
                    broken("_job_ended", "OLD.run_id IS NOT NULL AND v_deleted", "false")),
    [](const auto& test) { return std::string(test.param.mutation.function).substr(1); });

} // namespace
} // namespace queen::test
