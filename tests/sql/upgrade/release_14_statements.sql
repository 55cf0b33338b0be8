-- Pushes, pops, extends and acknowledges in every delivery mode with the calls of a schema 14 broker, and describes
-- the results. Its plans stay cached in the session, as that broker's prepared statements do.
CREATE FUNCTION pg_temp.segment(p_queue text, p_partition text, p_hashes text, p_transaction_id text DEFAULT 'a')
RETURNS queen.segment_v2 LANGUAGE sql AS $$
    SELECT ROW('00000000-0000-0000-0000-000000000001', p_queue, p_partition, decode(p_hashes, 'hex'), 'x', false, -1,
               '00000000-0000-0000-0000-000000000000', -1, -1, 'epoch', NULL, '{}',
               ARRAY[ROW(0, 0, p_partition, p_transaction_id, 't')::queen.job_frame_v2])::queen.segment_v2
$$;

CREATE FUNCTION pg_temp.request(
    p_claim queen.granted, p_lease text, p_kind text, p_name text, p_waits queen.step_wait[])
RETURNS queen.step_request_v2 LANGUAGE sql AS $$
    SELECT ROW(p_claim.partition_id, 0, p_lease, p_kind, p_name, NULL, '1', false, 1, NULL, NULL, false, NULL, p_waits,
               gen_random_uuid(), '', NULL, NULL, false)::queen.step_request_v2
$$;

-- Claims the jobs of one key. The lease has the name of the key.
CREATE FUNCTION pg_temp.claim(p_key text, p_queue text DEFAULT 'keys') RETURNS queen.granted LANGUAGE sql AS $$
    SELECT (result).claims[1] FROM queen.log_consume_v5(
        '{}', ARRAY[ROW('00000000-0000-0000-0000-000000000001', '__QUEUE_MODE__', p_key, 3, 1, 1000, 0, false, 'all',
                        '', NULL, false, 1, 1, 0)::queen.pop_v2],
        ARRAY[ROW(p_queue, p_key)::queen.candidate], NULL, false, '', true, false)
    LIMIT 1
$$;

-- Fills the limits of a keyed queue, holds a key, and suspends, signals and cancels a job.
CREATE FUNCTION pg_temp.limits_and_workflows() RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    c_tenant CONSTANT uuid := '00000000-0000-0000-0000-000000000001';
    v_said   text[];
    v_gold   queen.granted;
BEGIN
    PERFORM queen.declare_queue_v1(c_tenant, 'keys', '{"ordering": "none"}',
                                   '{"keyed": true, "maxRunning": 3, "maxInFlight": 1, "rate": "1/h", "rateBurst": 9}');
    PERFORM queen.change_limits_v1(c_tenant, 'keys', 'set', 'gold', '{"running": 2}');
    PERFORM queen.subscribe_notices_v1(c_tenant, 'keys');
    PERFORM queen.log_append_v3(ARRAY[pg_temp.segment('keys', k, md5('a') || md5('b') || md5('c'))], true, '100ms')
    FROM unnest('{gold,a,b}'::text[]) k;
    v_gold := pg_temp.claim('gold');
    v_said := v_gold.messages::text
              || ARRAY(SELECT coalesce((pg_temp.claim(k)).messages, 0)::text FROM unnest('{a,b}'::text[]) k);
    PERFORM queen.log_throttle_v1(c_tenant, v_gold.partition_id, '__QUEUE_MODE__', 'gold', 3600000, false);
    v_said := v_said || ARRAY(SELECT w.status FROM queen.write_steps_v3(c_tenant, ARRAY[
        pg_temp.request(v_gold, 'gold', 'failure', 'card', '{}'),
        pg_temp.request(v_gold, 'gold', 'suspend', '',
                        ARRAY[ROW('go', 'wait', NULL, '{go}', 3600000, NULL)::queen.step_wait])]) w);
    v_said := v_said || ARRAY(SELECT coalesce((pg_temp.claim(k)).messages, 0)::text FROM unnest('{gold,b}'::text[]) k);
    v_said := v_said || (queen.queue_limits_v1(c_tenant, 'keys', '__QUEUE_MODE__', 10) ->> 'running')
                     || (SELECT s.stored::text FROM queen.signal_job_v1(c_tenant, 'keys', 'gold', 'go', '1', false) s);
    PERFORM queen.cancel_job_v1(c_tenant, 'keys', 'gold');
    RETURN v_said || ARRAY(SELECT concat_ws(' ', n.facts ->> 'jobId', n.facts ->> 'state', n.payload)
                           FROM queen.take_notices_v1(10) n WHERE n.queue = 'keys$failures');
END $$;

-- Suspends a job for a child that its timeout would cancel, completes that child, and repeats its once-only id.
CREATE FUNCTION pg_temp.children() RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    c_tenant CONSTANT uuid := '00000000-0000-0000-0000-000000000001';
    c_group  CONSTANT text := '__QUEUE_MODE__';
    v_said   text[];
    v_parent queen.granted;
    v_child  queen.granted;
    v_ack    queen.ack_v2;
BEGIN
    PERFORM queen.configure_queue_v1('family', '{"ordering": "none"}');
    PERFORM queen.log_append_v3(ARRAY[pg_temp.segment('family', 'parent', md5('a'))], true, '100ms');
    v_parent := pg_temp.claim('parent', 'family');
    v_said := ARRAY(SELECT concat_ws(' ', c.status, c.created) FROM queen.create_children_v3(
        c_tenant, pg_temp.request(v_parent, 'parent', 'cancel_on_timeout', 'charge', '{}'), gen_random_uuid(), 0, true,
        ARRAY[pg_temp.segment('family', 'child', md5('$once:1'), '$once:1')], '{}', '{family}', '{child}') c);
    v_said := v_said || ARRAY(SELECT w.status FROM queen.write_steps_v3(c_tenant, ARRAY[
        pg_temp.request(v_parent, 'parent', 'suspend', '',
                        ARRAY[ROW('charge', 'join', NULL, '{}', NULL, NULL)::queen.step_wait])]) w);
    v_child := pg_temp.claim('child', 'family');
    v_said := v_said || ARRAY(SELECT concat_ws(' ', t.queue, t.task)
                              FROM queen.task_of_job_v1(v_child.partition_id, 0) t)
                     || ARRAY(SELECT concat_ws(' ', d.nth, d.first_at IS NOT NULL)
                              FROM queen.log_first_deliveries_v1(ARRAY[v_child.partition_id], '{0}', c_group) d)
                     || (queen.group_counts_v1(c_tenant, 'family', c_group) ->> 'running');
    v_ack := ROW(1, c_tenant, v_child.partition_id, c_group, 'child', decode(md5('$once:1'), 'hex'), NULL, 'completed',
                 '', NULL, NULL, false, false, NULL, NULL, NULL);
    PERFORM queen.log_ack_v3(ARRAY[v_ack], true, '{}', false);
    v_said := v_said || ARRAY(SELECT concat_ws(' ', c.job_id, c.outcome)
                              FROM queen.job_children_v3(c_tenant, 'family', 'parent', 'charge', NULL, -1, 9, NULL) c);
    v_said := v_said || (queen.log_append_v3(
        ARRAY[pg_temp.segment('family', 'child', md5('$once:2'), '$once:2')], true, '100ms'))[1].status;
    RETURN v_said || (queen.count_all_jobs_v1(c_tenant, 'family') ->> 'count');
END $$;

-- Makes a dead letter of the only message of a claim.
CREATE FUNCTION pg_temp.dead_letter(p_claim queen.granted, p_lease text) RETURNS bigint LANGUAGE sql AS $$
    SELECT count(*) FROM queen.log_ack_v3(
        ARRAY[ROW(1, '00000000-0000-0000-0000-000000000001', p_claim.partition_id, '__QUEUE_MODE__', p_lease,
                  decode(md5('a'), 'hex'), NULL, 'dlq', 'declined', NULL, NULL, false, false, NULL, NULL,
                  NULL)::queen.ack_v2], true,
        ARRAY[ROW(p_claim.partition_id, 0, gen_random_uuid(), 'a', NULL, NULL, '1', false,
                  now())::queen.failed_message], true, '{}')
$$;

-- Replays the dead letter of a job in the queue `owners`, for one group or else for the group that failed.
CREATE FUNCTION pg_temp.replay(p_job text, p_group text) RETURNS text LANGUAGE sql AS $$
    SELECT concat_ws(' ', m.result, m."offset", m.parent_queue, m.parent_id)
    FROM queen.retry_job_v1('00000000-0000-0000-0000-000000000001', 'owners', p_job) r,
         queen.log_dlq_move_v5(ARRAY[ROW(r.dead_letter, 1, 0)::queen.replayed_frame],
                               ARRAY[pg_temp.segment('owners', p_job, md5('replay'))], true, p_group) m
$$;

-- A parent gives up the child that it owns, and both die. Only the parent can be replayed.
CREATE FUNCTION pg_temp.ownership() RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    c_tenant CONSTANT uuid := '00000000-0000-0000-0000-000000000001';
    v_said   text[];
    v_parent queen.granted;
    v_child  queen.granted;
BEGIN
    PERFORM queen.configure_queue_v1('owners', '{"ordering": "none"}');
    PERFORM queen.log_append_v3(ARRAY[pg_temp.segment('owners', 'owner', md5('a'))], true, '100ms');
    v_parent := pg_temp.claim('owner', 'owners');
    PERFORM queen.create_children_v3(
        c_tenant, pg_temp.request(v_parent, 'owner', 'owned', 'charge', '{}'), gen_random_uuid(), 0, true,
        ARRAY[pg_temp.segment('owners', 'owned', md5('a'))], '{}', '{owners}', '{owned}');
    v_child := pg_temp.claim('owned', 'owners');
    v_said := ARRAY(SELECT w.status FROM queen.write_steps_v3(c_tenant, ARRAY[
        pg_temp.request(v_parent, 'owner', 'abandoned', 'charge', '{}'),
        pg_temp.request(v_parent, 'owner', 'release', 'wallet', '{}')]) w);
    PERFORM pg_temp.dead_letter(v_child, 'owned'), pg_temp.dead_letter(v_parent, 'owner');
    RETURN v_said || pg_temp.replay('owned', NULL) || pg_temp.replay('owner', 'absent')
                  || pg_temp.replay('owner', NULL);
END $$;

-- Seeks to an offset, removes unfinished jobs, and records and checks what the conditions need.
CREATE FUNCTION pg_temp.operations() RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    c_tenant CONSTANT uuid := '00000000-0000-0000-0000-000000000001';
    v_said   text[];
    v_pid    uuid;
BEGIN
    PERFORM queen.configure_queue_v1('campaign', '{"ordering": "none"}');
    v_pid := (queen.log_append_v3(
        ARRAY[pg_temp.segment('campaign', 'mail', md5('a') || md5('b') || md5('c'))], true, '100ms'))[1].partition_id;
    v_said := ARRAY(SELECT r::text FROM queen.queues q,
                                        queen.remove_unfinished_v1(q.id, 1, ARRAY[v_pid::text], '{1}', false) r
                    WHERE q.name = 'campaign');
    v_said := v_said || (queen.log_seek_partition_v1('audit', 'campaign', 'mail', false, NULL, c_tenant, 2)
                         ->> 'targetOffset');
    PERFORM queen.record_tasks_v1(
        ARRAY[ROW(c_tenant, 'campaign', 't', '', 0, 1, 1, 0, 0, 0, 0, 0)::queen.task_counts], '{}', '{1}');
    PERFORM queen.record_groups_v1(
        ARRAY[ROW(c_tenant, 'campaign', 'audit', '', 1, 0, 0, 0, 0, 0, 0, 0)::queen.task_counts]);
    PERFORM queen.note_events_v2(ARRAY[ROW(c_tenant, 'campaign', 'source_error', '')::queen.queue_event], '{broken}');
    PERFORM queen.check_progress_v2();
    PERFORM queen.stop_split_v1('arm', 'route', c_tenant, 'campaign', 'it is slow', false);
    v_said := v_said || queen.lift_stop_v1('arm')::text;
    RETURN v_said || queen.is_encrypted_v1(c_tenant, 'answers')::text
                  || (queen.schedules_after_v1(c_tenant, 'digests', 9, NULL, 1, '', '') #>> '{schedules,0,timerKey}');
END $$;

-- Describes the log or the values of a job. Offsets depend on the time, so it leaves them out.
CREATE FUNCTION pg_temp.output(p_queue text, p_job text, p_is_log boolean) RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(coalesce(o.state, concat_ws(':', o.run, o.source, encode(o.value, 'escape'))), ' ')
    FROM queen.read_output_v1('00000000-0000-0000-0000-000000000001', p_is_log,
                              ARRAY[ROW(p_queue, p_job, 0)::queen.output_position]) o
$$;

-- Writes a value, its resend, a line, and a value under another lease. Then it saves the step and continues the job.
CREATE FUNCTION pg_temp.output_and_continuation() RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    c_tenant CONSTANT uuid := '00000000-0000-0000-0000-000000000001';
    v_said   text[];
    v_job    queen.granted;
BEGIN
    PERFORM queen.configure_queue_v1('talks', '{"ordering": "none"}');
    PERFORM queen.log_append_v3(ARRAY[pg_temp.segment('talks', 'talk', md5('a'))], true, '100ms');
    v_job := pg_temp.claim('talk', 'talks');
    v_said := ARRAY(SELECT concat_ws(' ', o.n, o.status) FROM queen.write_output_v1(c_tenant, ARRAY(
        SELECT ROW(v_job.partition_id, 0, w.lease, w.seq, w.is_log, 'greet', false, 1, 3, '[7]',
                   false)::queen.output_write
        FROM unnest('{talk,talk,talk,other}'::text[], '{1,1,2,3}'::bigint[], '{f,f,t,f}'::boolean[])
             w (lease, seq, is_log))) o);
    PERFORM queen.write_steps_v3(c_tenant, ARRAY[pg_temp.request(v_job, 'talk', 'step', 'greet', '{}')]);
    v_said := v_said || ARRAY(SELECT o::text FROM queen.job_output_v1(c_tenant, 'talks', 'talk', NULL) o)
                     || ARRAY(SELECT encode(p.stored, 'escape')
                              FROM queen.job_v2(c_tenant, 'talks', 'talk') j,
                                   queen.job_payload_v1(c_tenant, 'talks', j.job) p)
                     || queen.is_partition_encrypted_v1(c_tenant, v_job.partition_id)::text;
    v_said := v_said || ARRAY(SELECT w.status FROM queen.write_steps_v3(
        c_tenant, ARRAY[pg_temp.request(v_job, 'talk', 'continue', '', '{}')]) w);
    RETURN v_said || pg_temp.output('talks', 'talk', false) || pg_temp.output('talks', 'talk', true)
                  || ARRAY(SELECT 'run ' || (j.job ->> 'run') FROM queen.job_v2(c_tenant, 'talks', 'talk') j);
END $$;

-- Sends a message with a start call to an entity of the queue `carts`.
CREATE FUNCTION pg_temp.tell(p_job text, p_message_id text) RETURNS text LANGUAGE sql AS $$
    SELECT concat_ws(' ', p_job, p_message_id, s.stored, s.started, s.error) FROM queen.send_or_start_v1(
        '00000000-0000-0000-0000-000000000001',
        ROW('schedule', 'carts', '', '', p_job, 0, NULL, NULL, gen_random_uuid(), '1', false, false, '', 0, p_job,
            false, 'cart', NULL)::queen.timer_operation_v2, 'add', p_message_id, '1', false) s
$$;

-- Sends new and repeated messages to a new entity, and to those of release_14.sql.
CREATE FUNCTION pg_temp.entities() RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    c_tenant CONSTANT uuid := '00000000-0000-0000-0000-000000000001';
    v_said   text[];
BEGIN
    v_said := ARRAY(SELECT pg_temp.tell(job, id)
                    FROM unnest('{new,new,open,open,open,open,ordered,ordered,dead,cancelled}'::text[],
                                '{m1,m1,m1,m3,m4,m5,m2,m3,m3,m2}'::text[]) m (job, id));
    v_said := v_said || ARRAY(SELECT s.stored::text
                              FROM unnest('{m2,m6}'::text[]) id,
                                   queen.send_to_job_v1(c_tenant, 'carts', 'open', 'add', id, '1', false) s);
    RETURN v_said || pg_temp.output('carts', 'open', false) || pg_temp.output('carts', 'ordered', false)
                  || ARRAY(SELECT concat_ws(' ', id, j.job ->> 'run', j.job ->> 'unreadMessages')
                           FROM unnest('{new,open,ordered,dead,cancelled}'::text[]) id,
                                queen.job_v2(c_tenant, 'carts', id) j);
END $$;

-- Moves a delayed job of the queue `talks`, and removes the consumed messages and the hashes of a partition.
CREATE FUNCTION pg_temp.maintenance() RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    c_tenant CONSTANT uuid := '00000000-0000-0000-0000-000000000001';
    v_said   text[];
    v_claim  queen.granted;
BEGIN
    PERFORM queen.configure_queue_v1('spent', '{}');
    PERFORM queen.log_transaction_v3(
        c_tenant, ARRAY[pg_temp.segment('spent', 'old', md5('a'))], '{}', '{}', '{}', false,
        ARRAY[ROW('schedule', 'talks', 'key', 'txn', 'later', 1000000, NULL, NULL, c_tenant, '1', false, false, '', 0,
                  'later', true, 't', NULL)::queen.timer_operation_v2], '{}');
    v_said := ARRAY(SELECT concat_ws(' ', 'rescheduled', r.obstacle, r.due_in_ms > 60000)
                    FROM queen.reschedule_job_v1(c_tenant, 'talks', 'later', 3600000, NULL) r);
    v_claim := pg_temp.claim('old', 'spent');
    PERFORM queen.log_ack_v3(
        ARRAY[ROW(1, c_tenant, v_claim.partition_id, '__QUEUE_MODE__', 'old', decode(md5('a'), 'hex'), NULL,
                  'completed', '', NULL, NULL, false, false, NULL, NULL, NULL)::queen.ack_v2], true, '{}', false);
    PERFORM FROM queen.log_due_work_v1('retention', NULL, NULL, NULL, 9);
    v_said := v_said || ARRAY(SELECT concat_ws(' ', r.deleted, r.messages, cardinality(r.finished))
                              FROM queen.log_shared_retention_step_v1(ARRAY[v_claim.partition_id], 'infinity', 9) r);
    RETURN v_said || ARRAY(SELECT concat_ws(' ', r.deleted, cardinality(r.finished))
                           FROM queen.log_shared_txns_purge_step_v1(ARRAY[v_claim.partition_id], 'infinity', 9) r);
END $$;

-- Declares a queue's options and a schedule, as a worker whose code has this limit.
CREATE FUNCTION pg_temp.deploy(p_limit integer, p_stopped boolean) RETURNS text LANGUAGE sql AS $$
    SELECT concat_ws(
        ' ',
        queen.repeat_declaration_v1(
            t, 'versions', 'deploys', 3600000, '{"ordering": "none"}',
            jsonb_build_object('maxRunning', p_limit), true, NULL, worker, p_stopped) ->> 'status',
        (SELECT string_agg(d.kind, ' ') FROM queen.declare_timers_v2(
            t, 'deploys', ARRAY[ROW('versions', 'schedule:bill', p_limit, NULL)::queen.timer_version], NULL, '{}',
            3600000, true, worker, p_stopped) d))
    FROM CAST('00000000-0000-0000-0000-000000000001' AS uuid) t, CAST(md5(p_limit::text) AS uuid) worker
$$;

-- Deploys two versions, and repeats the first one before and after the worker of the second has stopped.
CREATE FUNCTION pg_temp.declarations() RETURNS text[] LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen.broker_heartbeat_v1(gen_random_uuid());
    RETURN ARRAY(SELECT pg_temp.deploy(n, stopped)
                 FROM unnest('{20,200,20,200,20}'::integer[], '{f,f,f,t,f}'::boolean[]) d (n, stopped))
           || (queen.list_schedules_v1('00000000-0000-0000-0000-000000000001', NULL, 9, 0, 'digest') ->> 'total');
END $$;

CREATE FUNCTION pg_temp.work() RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    c_tenant CONSTANT uuid := '00000000-0000-0000-0000-000000000001';
    c_group  CONSTANT text := '__QUEUE_MODE__';
    v_said   text[];
    v_queue  text;
    v_pop    queen.pop_v2;
    v_write  queen.step_request_v2;
    v_claim  queen.granted;
    v_ack    queen.ack_v2;
BEGIN
    PERFORM queen.configure_queue_v1('log', '{"ackMode": "cumulative"}'),
            queen.configure_queue_v1('fifo', '{"ackMode": "individual"}'),
            queen.configure_queue_v1('tasks', '{"ordering": "none", "maxInFlight": 5}');
    FOREACH v_queue IN ARRAY '{log,fifo,tasks}'::text[] LOOP
        v_said := v_said || (queen.log_append_v3(
            ARRAY[pg_temp.segment(v_queue, 'new', md5('a') || md5('b') || md5('c'))], true, '100ms'))[1].status;
        v_pop := ROW(c_tenant, c_group, v_queue, 3, 1, 1000, 0, false, 'all', '', NULL, false, 1, 1, 0);
        SELECT ((result).claims[1]).* INTO v_claim
        FROM queen.log_consume_v5('{}', ARRAY[v_pop], ARRAY[ROW(v_queue, 'new')::queen.candidate], NULL, false, '',
                                  v_queue = 'tasks', false);
        v_said := v_said || concat_ws(' ', v_claim.kind, v_claim.batch_start, v_claim.batch_end, v_claim.attempt,
                                      (v_claim.jobs[1]).id)
            || (SELECT renewed::text
                FROM queen.log_renew_leases_v2(ARRAY[ROW(c_tenant, v_queue, 99)::queen.lease_extension], true));
        v_write := pg_temp.request(v_claim, v_queue, 'step', 'a', '{}');
        v_said := v_said || ARRAY(SELECT concat_ws(' ', w.status, (w.records[1]).kind, (w.records[1]).value)
                                  FROM queen.write_steps_v3(c_tenant, ARRAY[v_write, v_write]) w);
        v_said := v_said || ARRAY(SELECT concat_ws(' ', s.name, s.kind, s.value)
                                  FROM queen.job_steps_v4(c_tenant, v_queue, 'new', NULL) j, unnest(j.records) s);
        v_ack := ROW(1, c_tenant, v_claim.partition_id, c_group, v_queue, decode(md5('a'), 'hex'), NULL, 'completed', '',
                     NULL, NULL, false, false, NULL, NULL, NULL);
        v_said := v_said || (SELECT concat_ws(' ', completed, released, error, outcomes)
                             FROM queen.log_ack_v3(ARRAY[v_ack], true, '{}', false));
        v_ack.hash := decode(md5('b'), 'hex');
        v_said := v_said || (
            SELECT concat_ws(' ', ((t.acks[1]).result).completed, (t.pushes[1]).status, (t.timers[1]).status)
            FROM queen.log_transaction_v3(
                c_tenant, ARRAY[pg_temp.segment(v_queue, 'out', md5('d'))], ARRAY[v_ack], '{}', '{}', false,
                ARRAY[ROW('schedule', v_queue, 'key', 'txn', 'new', 1000000, NULL, NULL, c_tenant, '1', false, false, '',
                          0, 'timed', true, 't', NULL)::queen.timer_operation_v2], '{}') t);
        PERFORM queen.cancel_job_v1(c_tenant, v_queue, 'timed');
        v_said := v_said || ARRAY(SELECT j.job ->> 'state' FROM unnest('{new,out,timed}'::text[]) id,
                                                                queen.job_v2(c_tenant, v_queue, id) j);
    END LOOP;
    RETURN array_to_string(v_said || pg_temp.limits_and_workflows() || pg_temp.children() || pg_temp.ownership()
                           || pg_temp.operations() || pg_temp.output_and_continuation() || pg_temp.entities()
                           || pg_temp.maintenance() || pg_temp.declarations(), e'\n');
END $$;
