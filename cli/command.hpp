// queenctl/command.hpp - the table of commands; the help, the parser and the docs read it.
#pragma once
#include "base/json/json.hpp"
#include "cli/arguments.hpp"
#include "cli/client.hpp"
#include "cli/terminal.hpp"

#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::ctl {

/// What a command works with.
struct Session {
    Arguments arguments;
    Terminal& terminal;
    mutable std::set<std::string> warned{}; ///< the broker's warnings that have been printed

    bool json() const { return arguments.has("json"); }
    /// Long values are truncated only for a person at a terminal.
    bool full() const { return arguments.has("full") || !terminal.out_is_terminal; }
    /// @errors invalid_argument
    Result<Client> client() const;
    /// The same for another broker.
    Result<Client> client(const std::string& url) const;
};

struct Command {
    std::string_view name;    ///< "push", or "config check"
    std::string_view words;   ///< "QUEUE [FILE|-]"
    std::string_view summary; ///< one line
    std::string_view details; ///< further lines of the help, "" for none
    std::span<const Flag> flags;
    /// @errors invalid_argument: usage; unavailable: no broker; others: failed. One line each.
    Result<Exit> (*run)(Session& session);
};

std::span<const Command> commands();
std::span<const Flag> global_flags();

// One function per command, in the file of its family.
Result<Exit> push(Session& session);
Result<Exit> pop(Session& session);
Result<Exit> ack(Session& session);
Result<Exit> change_lease(Session& session);
Result<Exit> pause_queue(Session& session);
Result<Exit> resume_queue(Session& session);
Result<Exit> purge_queue(Session& session);
Result<Exit> show_job(Session& session);
Result<Exit> cancel_job(Session& session);
Result<Exit> retry_job(Session& session);
Result<Exit> signal_job(Session& session);
Result<Exit> send_to_job(Session& session);
Result<Exit> job_children(Session& session);
Result<Exit> job_log(Session& session);
Result<Exit> jobs(Session& session);
Result<Exit> retrying(Session& session);
Result<Exit> failures(Session& session);
Result<Exit> task_stats(Session& session);
Result<Exit> freeze(Session& session);
Result<Exit> unfreeze(Session& session);
Result<Exit> why(Session& session);
Result<Exit> queues(Session& session);
Result<Exit> queue(Session& session);
Result<Exit> depth(Session& session);
Result<Exit> overview(Session& session);
Result<Exit> namespaces(Session& session);
Result<Exit> tasks(Session& session);
Result<Exit> maintenance(Session& session);
Result<Exit> spool_status(Session& session);
Result<Exit> stats_refresh(Session& session);
Result<Exit> candidates(Session& session);
Result<Exit> lift_stop(Session& session);
Result<Exit> reload(Session& session);
Result<Exit> mesh(Session& session);
Result<Exit> groups(Session& session);
Result<Exit> lagging(Session& session);
Result<Exit> seek(Session& session);
Result<Exit> delete_group(Session& session);
Result<Exit> subscription(Session& session);
Result<Exit> messages(Session& session);
Result<Exit> tail(Session& session);
Result<Exit> dlq_list(Session& session);
Result<Exit> dlq_add(Session& session);
Result<Exit> dlq_replay(Session& session);
Result<Exit> dlq_replay_all(Session& session);
Result<Exit> dlq_delete(Session& session);
Result<Exit> dlq_purge(Session& session);
Result<Exit> timers_schedule(Session& session);
Result<Exit> timers_cancel(Session& session);
Result<Exit> timers_get(Session& session);
Result<Exit> timers_list(Session& session);
Result<Exit> timers_count(Session& session);
Result<Exit> timers_switch(Session& session);
Result<Exit> workers(Session& session);
Result<Exit> schedules(Session& session);
Result<Exit> schedule_run(Session& session);
Result<Exit> schedule_pause(Session& session);
Result<Exit> schedule_resume(Session& session);
Result<Exit> limits(Session& session);
Result<Exit> limits_set(Session& session);
Result<Exit> limits_unset(Session& session);
Result<Exit> limits_hold(Session& session);
Result<Exit> limits_release(Session& session);
Result<Exit> limits_purge(Session& session);
Result<Exit> limits_unthrottle(Session& session);
Result<Exit> top_keys(Session& session);
Result<Exit> configure(Session& session);
Result<Exit> delete_queue(Session& session);
Result<Exit> health(Session& session);
Result<Exit> doctor(Session& session);
Result<Exit> compact(Session& session);
Result<Exit> backup(Session& session);
Result<Exit> restore(Session& session);
Result<Exit> complete(Session& session);
Result<Exit> config_check(Session& session);
extern const std::span<const Flag> kConfigCheckFlags;
Result<Exit> config_show(Session& session);
Result<Exit> config_schema(Session& session);
Result<Exit> config_default(Session& session);
Result<Exit> plugin_new(Session& session);
Result<Exit> plugin_test(Session& session);
Result<Exit> plugin_inspect(Session& session);
Result<Exit> plugin_list(Session& session);

extern const std::span<const Flag> kBackupFlags, kRestoreFlags, kDoctorFlags, kCompactFlags,
    kLimitsFlags, kLimitsSetFlags, kLimitsUnsetFlags;
extern const std::span<const Flag> kLeaseFlags, kDlqAddFlags, kJobFlags, kJobLogFlags,
    kJobRetryFlags, kJobsFlags, kRetryingFlags, kTaskStatsFlags, kFreezeFlags, kDlqReplayAllFlags;
extern const std::span<const Flag> kPushFlags, kPopFlags, kAckFlags, kConfigureFlags, kPageFlags,
    kDepthFlags, kCandidatesFlags, kOverviewFlags, kLaggingFlags, kSeekFlags, kDeleteGroupFlags,
    kMessagesFlags, kTailFlags, kDlqListFlags, kDlqReplayFlags, kDlqDeleteFlags, kDlqPurgeFlags,
    kScheduleFlags, kCancelFlags, kTimersFlags, kPluginNewFlags, kPluginTestFlags;

/// How a timer recurs; "" if it fires once.
std::string recurrence_of(json::Value timer);
/// The page of a queue's partitions that --limit and --after ask for.
/// @errors invalid_argument
Result<Query> page_of(const Arguments& arguments);
/// Says so when the answer does not list all partitions, and how to see more.
void print_rest(Session& session, json::Value answer);

/// Calls the broker and hands back the document of a 2xx answer; with --json it is printed as it
/// is.
/// @errors unavailable; not_found for 404; store_failed for any other refusal
struct Reply {
    int status = 0;
    json::Document document;
    std::string body;
};
Result<Reply> ask(Session& session, const std::string& method, const std::string& path,
                  const Query& query = {}, const std::string& body = {});
/// The same, but it never prints the response.
Result<Reply> ask_quietly(Session& session, const std::string& method, const std::string& path,
                          const Query& query = {}, const std::string& body = {});

} // namespace queen::ctl
