-- The reasons that a condition can have. An event needs only a row here to become a warning.

-- Within a level, the worst come first. Some are events that count for `lasts`.
CREATE OR REPLACE FUNCTION queen._condition_kinds()
RETURNS TABLE (ord integer, reason text, needs_action boolean, lasts interval, message text, next_step text)
LANGUAGE sql IMMUTABLE AS $$
    SELECT (row_number() OVER ())::integer, k.* FROM (VALUES
    ('paused', true, NULL::interval, 'The queue is paused.', 'Resume it to deliver its messages.'),
    ('maintenance', true, NULL, 'Pop maintenance is on, so no queue delivers messages.',
     'Switch pop maintenance off.'),
    ('frozen', true, NULL, 'The tenant is frozen for a move.', 'Lift that once the move is done.'),
    ('no_worker', true, NULL, 'Jobs are waiting, and all workers of the queue are lost or have stopped.',
     'Start a worker, and read the log of the last one.'),
    ('no_consumer', true, NULL, 'Messages are waiting, and no consumer has asked for them in two minutes.',
     'Start a consumer.'),
    ('jobs_unread', true, NULL, 'Tracked jobs are waiting, and only named groups consume. A job finishes only '
                               'through a pop without consumerGroup.', 'Start a worker without a consumer group.'),
    ('crashing', true, NULL, 'Leases keep expiring, so a task may be killing or blocking its workers.',
     'Look for crashes and memory kills in the workers'' logs, and fix or cancel those jobs.'),
    ('unknown_task', true, '6 minutes', 'Jobs cannot run because no worker knows their task.',
     'Deploy a worker that has the task, or give the renamed task an alias.'),
    ('code_error', true, '6 minutes', 'Jobs are postponed until the code of their task is corrected.',
     'Read the error of the jobs whose error type is CodeError, and deploy the correction.'),
    ('stalled', true, NULL, 'Work has stalled.', NULL),
    ('jobs_lost', true, NULL, 'Jobs are being lost.', 'Read their errors, fix the cause, and retry them.'),
    ('hook_dead', true, NULL, 'A failure hook has used up its retries, so its work was not done.', NULL),
    ('timers_overdue', true, NULL, 'Timers or delayed jobs are over five minutes late.',
     'Check that a broker loads timers.so, then queenctl timers switch and the log.'),
    ('zone_missing', true, NULL, 'A schedule does not fire, because PostgreSQL no longer knows its time zone.',
     'Install the zone data on the database server, or give the schedule another zone.'),
    ('failing', true, NULL, 'Jobs keep failing.', 'Read their errors, fix the cause, and retry them.'),
    ('falling_behind', true, NULL, 'The queue is falling behind.', NULL),
    ('locked', true, NULL, 'A database transaction keeps a partition locked.', 'End that transaction.'),
    ('staged', true, NULL, 'Messages from queen.enqueue have not been relayed.',
     'Check push maintenance, enqueue.poll_interval and the log.'),
    ('rejected', true, '5 minutes', 'Pushes were rejected because the queue had reached maxPending.',
     'Add consumers, or raise maxPending.'),
    ('undecryptable', true, '5 minutes', 'Messages, steps or results cannot be decrypted.',
     'Add the key that encrypted them to encryption.decryption_keys.'),
    ('corrupt', true, '5 minutes', 'A stored segment is damaged. The errors in the pop response name it.',
     'Restore the segment from a backup, or skip it.'),
    ('dropped', true, '5 minutes', 'Messages were given up without a dead letter.',
     'Enable deadLetterQueue to keep such messages.'),
    ('expired', true, '5 minutes', 'Messages expired before they were processed.',
     'Add consumers, or keep messages for longer.'),
    ('dead_letters', true, NULL, 'Messages are dead-lettered. They stay there until they are replayed.',
     'Read their errors, and replay or delete them.'),
    ('messages_unread', true, NULL, 'Entities have ended with messages that no job has received.',
     'Retry a dead job. Otherwise check the topics, and enqueue the job again, or delete it with its messages.'),
    ('weights_ignored', true, '2 minutes', 'The queue has weights, and its candidate source ignores them.',
     'Let fairshare serve the queue in place of that source, or remove the weights.'),
    ('source_paused', true, '2 minutes', 'The candidate source was paused for slow calls, so its order and the '
                                         'weights did not apply.', 'Read the broker''s log, and fix the plugin.'),
    ('source_error', true, '2 minutes', 'The candidate source could not decide about some keys, so they went last '
                                        'or got the default.', 'Fix the script or plugin, and reload.'),
    ('source_crashed', true, '2 minutes', 'The process of a candidate source has died. Until its restart, the other '
                                          'arm of a split or a shipped source selects the jobs. If the source '
                                          'withholds jobs, they wait for up to 10 s first.',
     'Read the broker''s log. Fix the plugin and reload, or route the queue to another source.'),
    ('source_late', true, '2 minutes', 'A candidate source has been late for over a second. Meanwhile, the other '
                                       'arm of a split or a shipped source selects the jobs. If the source withholds '
                                       'jobs and is in no split, they wait.',
     'Read the broker''s log. Make the call that it names faster, or give the broker more CPU.'),
    ('source_stuck', true, '2 minutes', 'The candidate source offers none of the waiting jobs, so they start late, '
                                        'and only because the broker overrides it.',
     'Fix the plugin and reload, or route the queue to another source.'),
    ('experiment_stopped', true, NULL, 'The guard has stopped arm b of the queue''s route, so arm a serves alone.',
     'Correct the plugin or its options and reload, or remove the split. To try it again unchanged, run '
     'queenctl candidates lift with the route''s pattern.'),
    ('declaration_failed', true, NULL, 'The queue does not have the options that a worker declares.',
     'Correct the code or the worker''s role, or set the values with queenctl queues configure.'),
    ('declaration_conflict', true, NULL, 'Two applications declare different values, so the stored one stays.',
     'Declare the option in only one of them.'),
    ('declaration_waiting', false, NULL, 'A worker declares options or a schedule that newer code has replaced.',
     NULL),
    ('declaration_differs', false, NULL, 'The queue has other values than a worker''s code.', NULL),
    ('tolerated', false, NULL, 'No consumer is running, and the wait is still within toleratedWaitSeconds.', NULL),
    ('endpoint_down', false, NULL, 'Workers take no jobs, because they cannot reach their HTTP endpoint.',
     'Start the application.'),
    ('leased', false, NULL, 'Consumers are working on messages. With ordering, the rest of their partitions '
                            'waits for them.', NULL),
    ('backing_off', false, NULL, 'Messages were postponed, or are waiting for a retry.', NULL),
    ('in_flight_limit', false, NULL, 'Partitions have reached maxInFlight.', NULL),
    ('limited', false, NULL, 'Messages are waiting for a limit of the queue or of their keys.', NULL),
    ('throttled', false, '1 minute', 'The candidate source is holding messages back, for example to keep a '
                                     'rate limit.', NULL),
    ('delayed', false, NULL, 'delayedProcessing or windowBuffer is holding recent messages back.', NULL),
    ('scheduled', false, NULL, 'Timers or delayed messages have not fired yet.', NULL)) k
$$;

-- Whether an event of this kind has the name of a candidate source in place of a group.
CREATE OR REPLACE FUNCTION queen._concerns_source(p_kind text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT starts_with(p_kind, 'source_') OR p_kind = 'weights_ignored'
$$;
