#include "cli/command.hpp"

#include "auth/verifier.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text_input.hpp"
#include "cli/job_search.hpp"
#include "cli/text_table.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <array>
#include <ostream>

namespace queen::ctl {
namespace {

constexpr std::string_view kDefaultUrl = "http://127.0.0.1:6632";

constexpr std::array kGlobalFlags{
    Flag{"url", "URL", "Broker URL (default: QUEEN_URL or http://127.0.0.1:6632)."},
    Flag{"token-file", "FILE", "Read the bearer token from FILE instead of QUEEN_TOKEN."},
    Flag{"ca-file", "FILE", "Trusted CAs for https (default: QUEEN_CA_FILE or the system's)."},
    Flag{"cert-file", "FILE", "Client certificate for https (default: QUEEN_CERT_FILE)."},
    Flag{"key-file", "FILE", "Key of the client certificate (default: QUEEN_KEY_FILE)."},
    Flag{"tenant", "UUID", "Tenant to send in the x-queen-tenant header."},
    Flag{"json", "", "Print the broker's JSON instead of a table."},
    Flag{"request-timeout", "TIME", "Response timeout, added to a pop's --timeout (default: 30s)."},
};

constexpr std::string_view kBlanks = " \t\r\n";
constexpr std::size_t kMaxTokenFileBytes = 1 << 20;

/// The value of the option, or else of the environment variable, or else `fallback`.
std::string option_or_variable(const Session& session, std::string_view option,
                               const std::string& variable, std::string_view fallback = {}) {
    const auto& environment = session.terminal.environment;
    const auto found = environment.find(variable);
    const bool set = found != environment.end() && !found->second.empty();
    return session.arguments.text(option, set ? found->second : std::string(fallback));
}

/// "": none.
Result<std::string> token_of(const Session& session) {
    const auto file = session.arguments.text("token-file", "");
    std::string token;
    if (file.empty()) {
        const auto found = session.terminal.environment.find("QUEEN_TOKEN");
        token = found == session.terminal.environment.end() ? std::string() : found->second;
    } else {
        const auto text = read_input(file, kMaxTokenFileBytes).and_then(decode_text);
        const auto begin = text ? text->find_first_not_of(kBlanks) : std::string::npos;
        if (begin == std::string::npos) {
            return fail(Errc::invalid_argument, "--token-file " + settings::shown(file) + " " +
                                                    (text ? "is empty" : text.error().message));
        }
        token = text->substr(begin, text->find('\n', begin) - begin);
    }
    token.erase(token.find_last_not_of(kBlanks) + 1);
    if (token.size() > auth::kMaxTokenBytes) {
        return fail(Errc::invalid_argument,
                    formatted("the token is longer than {} bytes", auth::kMaxTokenBytes));
    }
    // Else it could end the field and begin another one.
    if (std::ranges::any_of(token, [](char c) { return c <= ' ' || c > '~'; })) {
        return fail(Errc::invalid_argument, "the token contains invalid characters; allowed: one "
                                            "line of letters, digits, '.', '-', '_'");
    }
    return token;
}

} // namespace

std::span<const Command> commands() {
    static const std::array all{
        Command{
            "push", "QUEUE [FILE|-]", "Push one message per line.",
            "Each line is JSON and is sent unchanged; --raw and --format csv take other input.\n"
            "Empty lines are skipped. Messages keep their input order within each partition.\n"
            "After status 429, 5xx or a connection failure, the push is retried with the same\n"
            "transaction ids so that the broker can drop duplicates. Regular expressions use\n"
            "Perl syntax, and the first capture group supplies the value.\n"
            "Exit status: 0 all stored, 1 some failed, 2 usage error, 3 broker unreachable,\n"
            "130 interrupted after sending the lines read so far.",
            kPushFlags, push},
        Command{"pop", "[QUEUE]", "Consume messages and print them.",
                "If QUEUE is omitted, --namespace or --task selects the queues.\n"
                "Exit status: 0 messages, 1 rejected, 2 usage error, 3 broker unreachable, 4 no "
                "messages.",
                kPopFlags, pop},
        Command{
            "ack", "PARTITION_ID TRANSACTION...", "Acknowledge messages of one partition.",
            "With --offset, it acknowledges one message.\n"
            "Exit status: 0 all accepted, 1 some rejected, 2 usage error, 3 broker unreachable.",
            kAckFlags, ack},
        Command{"lease", "ID PARTITION_ID TRANSACTION...", "Change the lease of messages.",
                "Extends, shortens or ends the lease. The queue must acknowledge individually.\n"
                "Exit status: 0 all changed, 1 some rejected, 2 usage error, 3 broker unreachable.",
                kLeaseFlags, change_lease},
        Command{"queues list", "", "List the queues.", "", {}, queues},
        Command{"queues show", "QUEUE", "Show one queue and its partitions.", "", kPageFlags,
                queue},
        Command{
            "queues depth", "QUEUE", "Show the backlog of a queue.",
            "PENDING messages are not yet delivered, PROCESSING messages are leased, and READY\n"
            "messages can be popped now. Without --group, the counts are those of the slowest\n"
            "consumer group, or of the default group if the queue has no others.",
            kDepthFlags, depth},
        Command{"overview", "", "Show a summary of all queues.",
                "Computing the statistics takes about one second per 100,000 partitions. Use "
                "--cached to\n"
                "show the result of the last refresh instead.",
                kOverviewFlags, overview},
        Command{"namespaces", "", "List the namespaces in use.", "", {}, namespaces},
        Command{"tasks", "", "List the values of the queue option task.", "", {}, tasks},
        Command{"groups",
                "[GROUP]",
                "List consumer groups, or show one.",
                "Prints one row per group and queue: cursors, lagging partitions, lag in messages "
                "and the\n"
                "age of the oldest unconsumed message. BEGINS is the starting point in partitions "
                "where\n"
                "the group has no cursor yet. Consumers that name no group, such as task workers,\n"
                "are in the group (default). As an argument, its name is __QUEUE_MODE__.",
                {},
                groups},
        Command{"groups delete", "GROUP [QUEUE]",
                "Delete a consumer group from one queue or from all.",
                "The group's leases are revoked. Its next pop registers it as a new group.",
                kDeleteGroupFlags, delete_group},
        Command{"lagging", "", "List the partitions in which a consumer group lags.", "",
                kLaggingFlags, lagging},
        Command{"groups seek", "GROUP QUEUE",
                "Move a consumer group to a time, an offset or the end.",
                "Revokes the group's leases, resets its retry counts and wakes waiting consumers.\n"
                "Specify --to-end, --offset N or --time TIME, for example 2026-11-03T09:15:27Z.",
                kSeekFlags, seek},
        Command{"groups subscribe",
                "GROUP TIME",
                "Set a group's starting point in unread partitions.",
                "Existing cursors do not change. Use groups seek to move them.",
                {},
                subscription},
        Command{"candidates", "", "Show the routes, the sources and the results of experiments.",
                "Metrics that end in _total count from plugin startup. --watch runs until Ctrl-C "
                "and adds\n"
                "the /s column, the rate since the previous sample. With --json, each sample is "
                "one line.",
                kCandidatesFlags, candidates},
        Command{"candidates lift",
                "QUEUE",
                "Let an arm that the guard has stopped serve again.",
                "QUEUE is the route's pattern, and --tenant selects a route that names a tenant.\n"
                "All brokers follow, and the experiment starts from zero.",
                {},
                lift_stop},
        Command{"reload",
                "",
                "Make the broker reload its configuration file.",
                "Applies changes to routes, candidate sources and the timer plugin, and lists the\n"
                "changes that need a restart. An invalid file changes nothing. The exit status\n"
                "is 1 while auth, sqs.keys, tls or encryption need a restart.",
                {},
                reload},
        Command{"mesh",
                "",
                "Show the mesh peers and their traffic.",
                "The counters cover the queried broker since its startup. SENT, RECEIVED and "
                "DROPPED count\n"
                "frames. A lost hint delays delivery until the peer next polls the database.",
                {},
                mesh},
        Command{"maintenance",
                "[push|pop on|off]",
                "Show or set maintenance mode for all brokers.",
                "While push maintenance is on, pushes are written to the disk spool.\n"
                "While pop maintenance is on, pops return no messages. A change takes effect "
                "immediately\n"
                "on the queried broker and within switches.refresh (default: 60s) on the others.",
                {},
                maintenance},
        Command{
            "spool status", "", "Show the disk spool of the queried broker.", "", {}, spool_status},
        Command{"stats refresh",
                "",
                "Refresh the statistics of all queues now.",
                "",
                {},
                stats_refresh},
        Command{
            "messages list", "QUEUE", "List messages, newest first, without consuming them.",
            "Lists the last hour unless --from or --to is given. DELIVERIES counts the attempts\n"
            "of each consumer group that has received a message and not finished it.",
            kMessagesFlags, messages},
        Command{"messages tail", "QUEUE", "Print messages as they arrive, without consuming them.",
                "Runs until Ctrl-C. With --json, each message is one line.", kTailFlags, tail},
        Command{"dlq list", "[QUEUE]", "List dead letters, newest first.", "", kDlqListFlags,
                dlq_list},
        Command{"dlq add", "PARTITION_ID TRANSACTION", "Dead-letter a stuck message.",
                "Applies to one consumer group, whoever holds the lease. In a cumulative queue,\n"
                "the message must be the group's next one.",
                kDlqAddFlags, dlq_add},
        Command{"dlq replay", "ID...", "Requeue dead letters.",
                "Each dead letter becomes a new message for the consumer group that failed.\n"
                "With --all-groups or --queue, every group receives it.\n"
                "It stays if its group no longer exists; --deliver-to names another.\n"
                "Exit status: 0 all moved, 1 some not moved, 2 usage error, 3 broker unreachable.",
                kDlqReplayFlags, dlq_replay},
        Command{"dlq replay-all", "QUEUE", "Requeue the dead letters of a queue, oldest first.",
                "It shows its progress, and is safe to interrupt and repeat.\n"
                "Exits with 1 if it had to skip one.",
                kDlqReplayAllFlags, dlq_replay_all},
        Command{"dlq delete", "PARTITION_ID TRANSACTION", "Delete the dead letters of one message.",
                "Applies to all consumer groups.", kDlqDeleteFlags, dlq_delete},
        Command{"dlq purge", "QUEUE", "Delete the dead letters of a queue.", "", kDlqPurgeFlags,
                dlq_purge},
        Command{"timers schedule", "QUEUE KEY [MESSAGE|-]",
                "Schedule a message for later delivery.",
                "Valid JSON is sent unchanged. Any other message becomes a JSON string.\n"
                "A pending timer with the same key is replaced. With --every or --cron the timer\n"
                "repeats until it is cancelled, and --in or --at sets its start.",
                kScheduleFlags, timers_schedule},
        Command{"timers cancel", "QUEUE KEY", "Cancel a pending timer.",
                "Exit status: 0 cancelled, 1 the timer is firing or does not exist (it may have "
                "fired).",
                kCancelFlags, timers_cancel},
        Command{"timers get", "QUEUE KEY", "Show a pending timer.", "", {}, timers_get},
        Command{"timers list", "QUEUE", "List pending timers in key order.", "", kTimersFlags,
                timers_list},
        Command{"timers count",
                "QUEUE PREFIX",
                "Count pending timers whose key starts with PREFIX.",
                "",
                {},
                timers_count},
        Command{
            "timers switch",
            "[schedule|fire on|off]",
            "Show or set whether timers are accepted and fired.",
            "A change takes effect immediately on the queried broker and within switches.refresh\n"
            "(default: 60s) on the others. Timers can always be cancelled.",
            {},
            timers_switch},
        Command{
            "queues configure", "QUEUE [OPTION=VALUE...]", "Create a queue or set its options.",
            "Omitted options and labels keep their values. --replace lists and resets them, and\n"
            "asks for confirmation on a terminal. namespace=TEXT and task=TEXT set the labels.\n"
            "See docs/reference/http/schemas.md for the options.",
            kConfigureFlags, configure},
        Command{"jobs show", "QUEUE ID",
                "Show the state, errors, steps and result of a tracked job.", "", kJobFlags,
                show_job},
        Command{"jobs log", "QUEUE ID", "Show the stored log of a tracked job.",
                "With --json, each line is one JSON object.", kJobLogFlags, job_log},
        Command{
            "jobs cancel",
            "QUEUE ID",
            "Cancel a tracked job.",
            "A worker that holds the job learns of it within a second, and may still complete it.\n"
            "A dead job stays dead, and bulk retries, replays and seeks skip it.",
            {},
            cancel_job},
        Command{"jobs retry", "QUEUE ID", "Run a scheduled, retrying or dead job now.", "",
                kJobRetryFlags, retry_job},
        Command{"jobs signal",
                "QUEUE ID NAME [VALUE]",
                "Send a signal to a tracked job.",
                "A VALUE that is not JSON is sent as a string. The first signal of a name counts.",
                {},
                signal_job},
        Command{"jobs send",
                "QUEUE ID NAME [VALUE]",
                "Send a message to a tracked job.",
                "NAME is its topic. A VALUE that is not JSON is sent as a string.",
                {},
                send_to_job},
        Command{"jobs children",
                "QUEUE ID NAME",
                "List the children of one of a job's steps.",
                "",
                {},
                job_children},
        Command{
            "jobs list", "QUEUE", "List or search jobs, or change all that match.",
            "Only --all and --arg include untracked jobs. They combine with --state and --task.\n"
            "A change shows its progress, and is safe to interrupt and repeat.",
            kJobsFlags, jobs},
        Command{"jobs remove", "QUEUE", "Remove jobs by task or argument, tracked or not.",
                "It counts them first, and removes those that are due and have never "
                "started.\nWith --unfinished, only running jobs and recurring schedules stay. A "
                "job with saved steps\nis then cancelled, so that its failure hook runs.",
                kRemoveWaitingFlags, remove_waiting},
        Command{"failures",
                "QUEUE",
                "Group retries and dead letters by task, error type and place.",
                "",
                {},
                failures},
        Command{"tasks stats", "[QUEUE]",
                "Show how often each task ran and failed, and for how long.", "", kTaskStatsFlags,
                task_stats},
        Command{"retrying", "QUEUE", "List the messages that wait for a retry, or run them now.",
                "", kRetryingFlags, retrying},
        Command{"workers list",
                "[QUEUE]",
                "List the libraries' workers, the lost ones first.",
                "",
                {},
                workers},
        Command{"schedules list",
                "[QUEUE]",
                "List recurring timers with their last and next runs.",
                "",
                {},
                schedules},
        Command{"schedules run",
                "QUEUE KEY",
                "Add an occurrence of a schedule now.",
                "",
                {},
                schedule_run},
        Command{"schedules pause",
                "QUEUE KEY",
                "Leave out a schedule's occurrences, also after a deploy.",
                "",
                {},
                schedule_pause},
        Command{"schedules resume",
                "QUEUE KEY",
                "Let a paused schedule run again.",
                "",
                {},
                schedule_resume},
        Command{"limits show", "QUEUE", "Show a queue's limits, weights and held keys.", "",
                kLimitsFlags, limits},
        Command{"limits top-keys",
                "QUEUE",
                "Show the busiest and the longest-waiting keys.",
                "",
                {},
                top_keys},
        Command{"limits set", "QUEUE KEY",
                "Set the limits or weight of a key, or of a prefix such as 'gold-*'.",
                "Limits replace an earlier override, and an omitted one keeps the queue's value.\n"
                "A weight is stored separately, and beats those of the queue's options.",
                kLimitsSetFlags, limits_set},
        Command{"limits unset", "QUEUE KEY", "Remove an override or a weight.", "",
                kLimitsUnsetFlags, limits_unset},
        Command{"limits hold",
                "QUEUE KEY",
                "Start no jobs of a key until it is released.",
                "It applies to all consumer groups. Running jobs continue, and new ones wait.",
                {},
                limits_hold},
        Command{"limits release",
                "QUEUE KEY",
                "End an operator's hold of a key.",
                "",
                {},
                limits_release},
        Command{
            "limits purge",
            "QUEUE KEY",
            "Delete all messages of one key.",
            "Leased, delayed and suspended jobs are deleted too. Its hold and dead letters stay.",
            {},
            limits_purge},
        Command{"limits unthrottle",
                "QUEUE [KEY]",
                "End the holds that workers have asked for.",
                "",
                {},
                limits_unthrottle},
        Command{"why",
                "[QUEUE]",
                "Show all that needs action, or why one queue's jobs wait.",
                "",
                {},
                why},
        Command{"queues pause",
                "QUEUE",
                "Stop delivering the messages of a queue.",
                "Pops behave as if the queue were empty. Pushes and acks continue.",
                {},
                pause_queue},
        Command{
            "queues resume", "QUEUE", "Resume delivery from a paused queue.", "", {}, resume_queue},
        Command{"queues purge",
                "QUEUE",
                "Delete all messages of a queue.",
                "Leased and delayed messages are deleted too. Settings, consumer groups and dead\n"
                "letters stay.",
                {},
                purge_queue},
        Command{"queues delete",
                "QUEUE",
                "Delete a queue with all its messages, cursors and settings.",
                "",
                {},
                delete_queue},
        Command{"health",
                "",
                "Check the health of the broker and its database.",
                "Exit status: 0 healthy, 1 unhealthy, 3 broker unreachable.",
                {},
                health},
        Command{"doctor", "", "Check the database and this machine for problems.",
                "Run it on the broker's machine, with the broker's configuration and environment.\n"
                "Exit status: 0 no errors (there may be warnings), 1 a check found an error.",
                kDoctorFlags, doctor},
        Command{"freeze", "", "Stop a tenant's writes and deliveries, so that it can be moved.",
                "It waits until running jobs have finished. If they take longer than --wait, the\n"
                "tenant stays frozen and the exit status is 1.",
                kFreezeFlags, freeze},
        Command{"unfreeze", "", "Let a frozen tenant work again.", "", {}, unfreeze},
        Command{"compact", "", "Return the space of deleted data to the file system.",
                "Run it on the broker's machine, with the broker's configuration and environment.\n"
                "The broker can keep running. Without --full, only the end of a table is returned.",
                kCompactFlags, compact},
        Command{"backup", "DIR", "Save the database and the spool in a new directory.",
                "Run it on the broker's machine, with the broker's configuration and environment.\n"
                "The broker can keep running. The configuration and encryption.key are not saved.",
                kBackupFlags, backup},
        Command{"restore", "DIR", "Load a backup into an empty database.",
                "Run it as the broker's user, before the broker first starts on the new database.\n"
                "It never overwrites data.",
                kRestoreFlags, restore},
        Command{"complete",
                "-- WORD...",
                "Print shell completions for the last word.",
                "",
                {},
                complete},
        Command{
            "config check", "FILE", "Validate a configuration file.",
            "Prints every error as FILE:LINE:COLUMN: OPTION: MESSAGE. Loads the plugins, but does\n"
            "not connect to the database. Environment variables are ignored by default.",
            kConfigCheckFlags, config_check},
        Command{
            "config show",
            "[FILE]",
            "Print the effective settings and their sources.",
            "Applies the file and the current environment as the broker does. Secrets are masked.",
            {},
            config_show},
        Command{"config schema",
                "",
                "Print the JSON Schema of the configuration file.",
                "",
                {},
                config_schema},
        Command{"config default",
                "",
                "Print the default configuration with comments.",
                "",
                {},
                config_default},
        Command{"plugin new", "NAME", "Create a project for a new plugin.",
                "The project is written to the new directory NAME.", kPluginNewFlags, plugin_new},
        Command{"plugin test", "FILE", "Run the conformance checks on a plugin.",
                "FILE is a library, a .lua script, or the name of a shipped plugin.\nExit status: "
                "0 all checks "
                "passed, 1 some failed.",
                kPluginTestFlags, plugin_test},
        Command{"plugin inspect",
                "FILE",
                "Show a plugin's metadata and options.",
                "Exit status: 0 compatible with this version, 1 incompatible.",
                {},
                plugin_inspect},
        Command{"plugin list",
                "[FILE]",
                "List the plugins of a configuration file.",
                "Exit status: 0 all compatible with this version, 1 some incompatible.",
                {},
                plugin_list},
    };
    return all;
}

std::span<const Flag> global_flags() {
    return kGlobalFlags;
}

Result<Client> Session::client() const {
    return client(option_or_variable(*this, "url", "QUEEN_URL", kDefaultUrl));
}

Result<Client> Session::client(const std::string& url) const {
    const auto limit = arguments.duration("request-timeout");
    if (!limit) {
        return fail(limit.error());
    }
    const auto timeout = std::chrono::duration_cast<std::chrono::milliseconds>(
        limit->value_or(std::chrono::seconds(30)));
    if (timeout <= std::chrono::milliseconds::zero()) {
        return fail(Errc::invalid_argument, "--request-timeout must be at least 1ms");
    }
    const auto token = token_of(*this);
    if (!token) {
        return fail(token.error());
    }
    auto client =
        Client::open(url, timeout,
                     {.ca = option_or_variable(*this, "ca-file", "QUEEN_CA_FILE"),
                      .certificate = option_or_variable(*this, "cert-file", "QUEEN_CERT_FILE"),
                      .key = option_or_variable(*this, "key-file", "QUEEN_KEY_FILE")});
    if (client && !token->empty()) {
        client->bear("Authorization", "Bearer " + *token);
    }
    if (const auto tenant = arguments.text("tenant", ""); client && !tenant.empty()) {
        client->bear("x-queen-tenant", tenant);
    }
    if (client) {
        client->on_warning([this](const std::string& warning) {
            if (warned.insert(warning).second) {
                terminal.err << "warning: " << printable(warning) << "\n";
            }
        });
    }
    return client;
}

Result<Reply> ask_quietly(Session& session, const std::string& method, const std::string& path,
                          const Query& query, const std::string& body) {
    auto client = session.client();
    if (!client) {
        return fail(client.error());
    }
    auto answer = client->call(method, path, query, body);
    if (!answer) {
        return fail(answer.error());
    }
    if (answer->status < 200 || answer->status > 299) {
        return fail(answer->status == 404 ? Errc::not_found : Errc::store_failed, refusal(*answer));
    }
    auto document = json::Document::parse(answer->body);
    if (!document) {
        return fail(Errc::store_failed,
                    "the response is not JSON; check that the URL points to a broker");
    }
    return Reply{answer->status, std::move(*document), std::move(answer->body)};
}

Result<Reply> ask(Session& session, const std::string& method, const std::string& path,
                  const Query& query, const std::string& body) {
    auto reply = ask_quietly(session, method, path, query, body);
    if (reply && session.json()) {
        session.terminal.out << reply->body << "\n";
    }
    return reply;
}

} // namespace queen::ctl
