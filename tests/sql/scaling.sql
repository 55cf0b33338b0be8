-- The data and the operations of scaling_test.cpp.

CREATE FUNCTION tenant() RETURNS uuid IMMUTABLE RETURN '00000000-0000-0000-0000-000000000001'::uuid;
CREATE FUNCTION id(name text) RETURNS uuid IMMUTABLE RETURN md5(name)::uuid;

-- Grows the data to size n in every direction: n queues, n partitions in `wide` and in `unused`, n
-- groups in `shared`, and n segments, dead letters and timers in `deep`. Queue q1 stays small.
CREATE PROCEDURE grow(n integer) LANGUAGE sql AS $$
    INSERT INTO queen.queues (id, name, namespace, task)
    SELECT id(q), q, q, 'task'
    FROM (SELECT 'q' || generate_series(1, n)
          UNION ALL VALUES ('wide'), ('unused'), ('shared'), ('deep')) t (q)
    ON CONFLICT DO NOTHING;

    INSERT INTO queen.log_partitions (id, queue_id, name, last_offset, segment_count, newest_at,
                                      oldest_live_at, oldest_txn_at, last_write_at, created_at)
    SELECT id(q || '/' || p), id(q), p, size - 1, size, at, at, at, coalesce(at, 'epoch'), 'epoch'
    FROM (SELECT 'q' || generate_series(1, n), 'p1', 1
          UNION ALL SELECT 'wide', 'p' || generate_series(1, n), 1
          UNION ALL SELECT 'unused', 'p' || generate_series(1, n), 0
          UNION ALL VALUES ('shared', 'p1', 1), ('deep', 'p1', n)) t (q, p, size),
         LATERAL (SELECT CASE WHEN size > 0 THEN queen._clock() - interval '10 min' END) a (at);
    UPDATE queen.log_partitions SET last_offset = n - 1, segment_count = n WHERE id = id('deep/p1');

    -- The older half of a partition has its hashes where earlier releases wrote them.
    INSERT INTO queen.log_segments (partition_id, base_offset, end_offset, created_at, blob, hashes)
    SELECT id, i, i, newest_at, 'x', CASE WHEN i >= last_offset / 2 THEN uuid_send(id('m' || i)) END
    FROM queen.log_partitions, generate_series(0, last_offset) i
    ON CONFLICT DO NOTHING;

    INSERT INTO queen.log_txns (partition_id, base_offset, end_offset, created_at, hashes)
    SELECT partition_id, base_offset, end_offset, created_at, uuid_send(id('m' || base_offset))
    FROM queen.log_segments WHERE hashes IS NULL
    ON CONFLICT DO NOTHING;

    INSERT INTO queen.log_dlq (id, queue_id, partition_id, consumer_group, "offset", transaction_id)
    SELECT id(id::text || i), queue_id, id, 'g', i, 'm' || i
    FROM queen.log_partitions, generate_series(0, last_offset) i
    ON CONFLICT DO NOTHING;

    INSERT INTO queen.consumer_groups_metadata
        (queue_id, consumer_group, subscription_mode, subscription_timestamp)
    SELECT *, 'all', 'epoch'
    FROM (SELECT id, 'g' FROM queen.queues
          UNION ALL SELECT id('shared'), 'g' || generate_series(1, n)) t
    ON CONFLICT DO NOTHING;

    INSERT INTO queen.consumer_watermarks (queue_id, consumer_group)
    SELECT queue_id, consumer_group FROM queen.consumer_groups_metadata
    ON CONFLICT DO NOTHING;

    INSERT INTO queen.log_consumers (partition_id, consumer_group, created_at)
    SELECT *, 'epoch'
    FROM (SELECT id, 'g' FROM queen.log_partitions
          UNION ALL SELECT id('shared/p1'), 'g' || generate_series(1, n)) t
    ON CONFLICT DO NOTHING;

    INSERT INTO queen.hotlist_repairs (queue_name, consumer_group, partition_name, repair_at, reason)
    SELECT 'wide', 'g' || i, 'p' || i, queen._clock(), 'seek' FROM generate_series(1, n) i
    ON CONFLICT DO NOTHING;

    INSERT INTO queen.log_timers (queue, timer_key, deliver_at, txn, message_id, payload)
    SELECT 'deep', 'k' || generate_series(1, n), 'epoch', 't', tenant(), '1'
    ON CONFLICT DO NOTHING;

    -- Each message of `deep` is a job with a step, and a child of the first.
    UPDATE queen.log_partitions SET jobs_to = last_offset WHERE id = id('deep/p1');
    INSERT INTO queen.jobs (queue_id, job_id, partition_id, "offset", transaction_id, priority, created_at, check_at,
                            run_id)
    SELECT id('deep'), 'j' || i, id('deep/p1'), i, 'm' || i, 0, now(), 'infinity', id('run' || i)
    FROM generate_series(0, n - 1) i
    ON CONFLICT DO NOTHING;
    INSERT INTO queen.job_steps SELECT run_id, now(), false, 'step', 'step', '1' FROM queen.jobs
    ON CONFLICT DO NOTHING;
    INSERT INTO queen.job_children (run_id, queue_id, n, step, job_id, outcome)
    SELECT id('run0'), id('deep'), i - 1, 'rows', 'j' || i, 'completed' FROM generate_series(1, n - 1) i
    ON CONFLICT DO NOTHING;
    INSERT INTO queen.log_priorities SELECT id('deep/p1'), i, 1, queen._span(i, i) FROM generate_series(0, n - 1, 100) i
    ON CONFLICT DO NOTHING;
$$;

-- Each operation, and whether its cost may grow with the data.
CREATE VIEW operations (linear, call) AS VALUES
    (true,  $$list_queues_v1(tenant())$$),
    (true,  $$list_queues_cached_v1(tenant())$$),
    (true,  $$list_labels_v1(tenant(), 'namespace')$$),
    (true,  $$resources_overview_v1(tenant())$$),
    (true,  $$resources_overview_cached_v1(tenant())$$),
    (true,  $$cluster_figures_v1(100)$$),
    (true,  $$refresh_stats_step_v1(null, 100000)$$),
    (true,  $$queue_detail_v1(tenant(), 'wide')$$),
    (true,  $$queue_detail_v1(tenant(), 'shared')$$),
    (false, $$queue_detail_v1(tenant(), 'q1')$$),
    (true,  $$log_queue_depth_v1('wide', 'g')$$),
    (false, $$log_queue_depth_v1('deep', 'g')$$),
    (true,  $$queue_sizes_v1(tenant(), 'wide')$$),
    (true,  $$search_queues_v1(tenant(), null, null, null, 'pending', 20, 0)$$),
    (true,  $$search_partitions_v1(tenant(), 'wide', null, 'p', 'pending', 20, 0)$$),
    (false, $$search_partitions_v1(tenant(), 'q1', 'g', null, 'name', 20, 0)$$),
    (true,  $$search_groups_v1(tenant(), null, null, null, 'lag', 20, 0)$$),
    (false, $$configure_queue_v1('wide', '{}')$$),
    (true,  $$delete_queue_v1(tenant(), 'wide')$$),
    (true,  $$delete_queue_v1(tenant(), 'deep')$$),
    (false, $$delete_queue_v1(tenant(), 'q1')$$),

    (true,  $$get_consumer_groups_v4()$$),
    (true,  $$get_lagging_partitions_v1(tenant(), 0)$$),
    (true,  $$get_consumer_group_detail_v1(tenant(), 'g')$$),
    (false, $$get_consumer_group_detail_v1(tenant(), 'g', 'q1')$$),
    (true,  $$log_seek_consumer_group_v1('g', 'wide', false, 'epoch')$$),
    (false, $$log_seek_consumer_group_v1('g', 'deep', false, 'epoch')$$),
    (false, $$log_seek_partition_v1('g', 'wide', 'p2', true)$$),
    (true,  $$update_consumer_group_subscription_v1('g', 'epoch')$$),
    (false, $$update_consumer_group_subscription_v1('g1', 'epoch')$$),
    (true,  $$log_delete_consumer_group_v1('g')$$),
    (false, $$log_delete_consumer_group_v1('g', true, tenant(), 'q1')$$),
    (true,  $$log_hotlist_repairs_v2()$$),
    (false, $$log_ack_v3(ARRAY[queen._new_ack(tenant(), id('q1/p1'), 'g', '', 'completed', 1, uuid_send(id('m0')))],
                         true, '{}', false)$$),
    (false, $$log_partition_has_pending_v1('wide', 'p2', 'g')$$),
    (false, $$consume('{}', ARRAY[(tenant(), 'new', 'w', 1, 1, 67108864, 60, false, 'all', '', NULL, false,
                                  1, 1, 0)::queen.pop_v2], '{"(wide,p2)"}', NULL, false, NULL, NULL, false, false)$$),
    (false, $$log_append_v3(ARRAY[queen._plain_segment(tenant(), 'wide', 'new', uuid_send(id('x')), 'x', false, -1)],
                            true, NULL)$$),
    (false, $$log_reseed_v1('{00000000-0000-0000-0000-000000000001}', '{wide}', '{g}', '{10}',
                            '{00000000-0000-0000-0000-000000000000}', '{0}', NULL, NULL)$$),

    (true,  $$log_messages_v1(tenant(), null, null, null, null, 'pending', null, null, null, null, null, 20)$$),
    (true,  $$log_messages_v1(tenant(), 'wide', null, null, null, null, null, null, null, null, null, 20)$$),
    (false, $$log_messages_v1(tenant(), 'wide', 'p2', null, null, null, null, null, null, null, null, 20)$$),
    (false, $$log_messages_v1(tenant(), 'deep', null, null, null, null, null, null, null, null, null, 20)$$),
    (false, $$log_messages_v1(tenant(), 'deep', null, null, null, 'dead_letter', null, null, null, null, null, 20)$$),
    (false, $$log_message_v1(tenant(), id('q1/p1'), uuid_send(id('m0')))$$),
    (false, $$log_segments_v1(ARRAY[id('deep/p1')], '{1}')$$),

    (true,  $$log_dlq_list_v2(tenant(), null, null, null, null, null, null, null, 20, 0, 1000)$$),
    (false, $$log_dlq_list_v2(tenant(), 'wide', null, 'p2', null, null, null, null, 20, 0, 1000)$$),
    (false, $$log_dlq_find_v2(tenant(), ARRAY[id(id('deep/p1') || '1')], 0)$$),
    (false, $$log_dlq_newest_v2(tenant(), id('deep/p1'), 'm1')$$),
    (false, $$delete_message_v1(tenant(), id('deep/p1'), 'm1')$$),
    (false, $$log_dlq_move_v5(ARRAY[(id(id('deep/p1') || '1'), 1, 0)::queen.replayed_frame],
                              ARRAY[queen._plain_segment(tenant(), 'q1', 'p1', uuid_send(id('x')), 'x', NULL, NULL)],
                              true, NULL)$$),
    (true,  $$log_dlq_oldest_v3(tenant(), 'deep', NULL, '{}', 1000, NULL, NULL, NULL, NULL)$$),
    (false, $$log_dlq_oldest_v3(tenant(), 'q1', NULL, '{}', 1000, NULL, NULL, NULL, NULL)$$),
    (false, $$delete_dead_letters_v1(tenant(), ARRAY[id(id('deep/p1') || '1')])$$),
    (false, $$log_dlq_page_v2(tenant(), 'q1', tests.selection('{"task": "t"}'), NULL, NULL, 20, 0, 1000)$$),
    (false, $$report_failures_v1(tenant(), 'q1')$$),
    (false, $$run_retries_v3(tenant(), 'wide', NULL, NULL, 10)$$),
    (false, $$queue_options_v1(tenant(), 'wide')$$),

    (false, $$job_v2(tenant(), 'deep', 'j1')$$),
    (false, $$list_jobs_v2(tenant(), 'deep', NULL, NULL, 20, false)$$),
    (false, $$job_steps_v4(tenant(), 'deep', 'j0', NULL)$$),
    (false, $$job_output_v1(tenant(), 'deep', 'j0', NULL)$$),
    (false, $$read_output_v1(tenant(), false, '{"(deep,j0,0)"}')$$),
    (false, $$job_children_v3(tenant(), 'deep', 'j0', 'rows', NULL, -1, 20, NULL)$$),
    (false, $$signal_job_v1(tenant(), 'deep', 'j1', 'go', '1', false)$$),
    (false, $$send_to_job_v1(tenant(), 'deep', 'j1', 'go', NULL, '1', false)$$),
    (false, $$log_first_deliveries_v1(ARRAY[id('wide/p1')], '{0}', 'g')$$),
    (false, $$log_priorities_v1(id('deep/p1'), 0, 1)$$),

    (true,  $$log_due_v1('retention', null, null, null, 1000)$$),
    (true,  $$log_due_work_v1('retention', null, null, null, 1000)$$),
    (false, $$log_due_v1('txns', null, null, null, 1000)$$),
    (false, $$log_retention_step_v1(id('deep/p1'), 'infinity', 'infinity', 10)$$),
    (true,  $$log_retention_step_v1(id('shared/p1'), 'infinity', 'infinity', 10)$$),
    (false, $$log_shared_retention_step_v1(ARRAY[id('deep/p1'), id('wide/p1')], 'infinity', 10)$$),
    (false, $$log_txns_purge_step_v1(id('deep/p1'), 'infinity', 10)$$),
    (false, $$log_shared_txns_purge_step_v1(ARRAY[id('deep/p1'), id('wide/p1')], 'infinity', 10)$$),
    (false, $$log_watermark_walk_step_v1(null, 10)$$),
    (false, $$log_partition_cleanup_step_v1('2000-01-01', 10)$$),
    (true,  $$log_partition_cleanup_step_v1('2000-01-01', 100000)$$),

    (false, $$log_timers_list_v2(tenant(), 'deep', null, 10)$$),
    (true,  $$log_timers_by_due_v1(tenant(), 'deep', null, '', 10)$$),
    (true,  $$log_timers_claim_v1(-1, 1000, 100000, 100000)$$),
    (false, $$log_timers_dlq_v1(ARRAY[tenant()], '{deep}', '{k1}', 0)$$);

-- Runs an operation and rolls it back. Returns the buffers it touched plus the rows it read.
CREATE FUNCTION cost(call text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    c_rows CONSTANT text := 'SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class
                             WHERE relnamespace = ''queen''::regnamespace';
    v_before bigint;
    v_after  bigint;
    v_plan   jsonb;
BEGIN
    EXECUTE c_rows INTO v_before;
    EXECUTE 'EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) SELECT * FROM queen.' || call INTO v_plan;
    EXECUTE c_rows INTO v_after;
    RAISE SQLSTATE 'UNDO0';
EXCEPTION WHEN SQLSTATE 'UNDO0' THEN
    RETURN v_after - v_before + (v_plan #> '{0,Plan,Shared Hit Blocks}')::bigint
                              + (v_plan #> '{0,Plan,Shared Read Blocks}')::bigint;
END $$;
