-- Every statement that a schema 2 broker prepares, with the parameter types that it sends.
PREPARE ack_by_hash(uuid, text, text, bytea[], text[], uuid, text[]) AS
select queen.log_ack_by_hash_v1($1, $2, $3, $4, $5, $6, $7, '{}');
PREPARE ack_letters(uuid, text, text, bytea[], text[], uuid, text[], int8[], uuid[], text[], uuid[],
    text[], bytea[], bool[], timestamptz[], bool) AS
select queen.log_ack_by_hash_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15,
    $16);
PREPARE ack_multi(uuid[], text[], int8[], text[], int8[], uuid, int8[]) AS
select queen.log_ack_multi_v1($1, $2, $3, $4, $5, $6, $7);
PREPARE add_counts(uuid, int8, text[], int8[]) AS
select queen.add_counts_v1($1, $2, $3, $4);
PREPARE cluster_figures(int4) AS
select queen.cluster_figures_v1($1);
PREPARE configure_queue(text, jsonb, uuid) AS
select queen.configure_queue_v1($1, $2, $3);
PREPARE delete_group(text, bool, uuid, text) AS
select (r ->> 'deletedPartitions')::int8, (r ->> 'metadataDeleted')::boolean,
       array(select jsonb_array_elements_text(r -> 'queues'))
from queen.log_delete_consumer_group_v1($1, $2, $3, $4) r;
PREPARE delete_queue(uuid, text) AS
select queen.delete_queue_v1($1, $2);
PREPARE discover_has_pending(text, text, text, uuid) AS
select queen.log_discover_has_pending_v1($1, $2, $3, $4);
PREPARE dlq_delete(uuid, uuid, text) AS
select queen.delete_message_v1($1, $2, $3);
PREPARE dlq_find(uuid, uuid) AS
select * from queen.log_dlq_find_v1($1, $2);
PREPARE dlq_list(uuid, text, text, text, timestamptz, timestamptz, timestamptz, uuid, int4, int4,
    int8) AS
select * from queen.log_dlq_list_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11);
PREPARE dlq_move(uuid, uuid, text, text, bytea, bytea, bool) AS
select queen.log_dlq_move_v1($1, $2, $3, $4, $5, $6, $7);
PREPARE dlq_newest(uuid, uuid, text) AS
select * from queen.log_dlq_newest_v1($1, $2, $3);
PREPARE dlq_purge(uuid, text, text) AS
select queen.purge_dlq_v1($1, $2, $3);
PREPARE group_detail(uuid, text, text) AS
select queen.get_consumer_group_detail_v1($1, $2, $3);
PREPARE has_pending(text, text, uuid) AS
select queen.log_has_pending_v1($1, $2, $3);
PREPARE lagging(uuid, int4, int4) AS
select queen.get_lagging_partitions_v1($1, $2, $3);
PREPARE list_groups(uuid) AS
select queen.get_consumer_groups_v4($1);
PREPARE list_labels(uuid, text) AS
select queen.list_labels_v1($1, $2);
PREPARE list_queues(uuid) AS
select queen.list_queues_v1($1);
PREPARE message(uuid, uuid, bytea) AS
select * from queen.log_message_v1($1, $2, $3);
PREPARE message_segments(uuid[], int8[]) AS
select * from queen.log_segments_v1($1, $2);
PREPARE messages(uuid, text, text, text, text, text, timestamptz, timestamptz, timestamptz, uuid,
    int8, int4) AS
select queen.log_messages_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12);
PREPARE overview(uuid) AS
select queen.resources_overview_v1($1);
PREPARE partition_has_pending(text, text, text, uuid) AS
select queen.log_partition_has_pending_v1($1, $2, $3, $4);
PREPARE ping AS
select 1;
PREPARE pop_discover(text, text, text, int4, int4, text, bool, int4, text, text, uuid, bool) AS
select * from queen.log_pop_discover_bin_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12);
PREPARE pop_list(text, text, text[], int4, int4, text, bool, int4, text, text, bool, uuid, bool) AS
select * from queen.log_pop_list_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13);
PREPARE pop_specific(text, text, text, int4, int4, text, bool, text, text, uuid, bool) AS
select * from queen.log_pop_specific_bin_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11);
PREPARE pop_wildcard(text, text, int4, int4, text, bool, int4, text, text, uuid, bool) AS
select * from queen.log_pop_wildcard_bin_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11);
PREPARE push_multi(text[], text[], int4[], bytea[], int8[], bytea[], uuid[], uuid[], int8[], int8[],
    timestamptz[], bool[]) AS
select queen.log_push_multi_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12);
PREPARE queue_depth(text, text, uuid, text, int4) AS
select queen.log_queue_depth_v1($1, $2, $3, $4, $5);
PREPARE queue_detail(uuid, text, text, int4) AS
select queen.queue_detail_v1($1, $2, $3, $4);
PREPARE queue_sizes(uuid, text, text, int4) AS
select queen.queue_sizes_v1($1, $2, $3, $4);
PREPARE queues_encrypted(uuid, text[]) AS
select encrypted from queen.queues_encrypted_v1($1, $2);
PREPARE read_switches AS
select * from queen.read_switches_v1();
PREPARE release_undelivered(uuid, text, text) AS
select queen.log_release_undelivered_v1($1, $2, $3);
PREPARE renew_lease(text, int4, uuid) AS
select queen.log_renew_lease_v1($1, $2, null, $3);
PREPARE repairs AS
select * from queen.log_hotlist_repairs_v1();
PREPARE reseed_page(text, text, uuid, int4, uuid) AS
select q.id is not null, coalesce(q.delayed_processing, 0), coalesce(q.window_buffer, 0), q.id,
       coalesce(q.partitions_deleted, 0), w.*
from (select) one
left join queen.queues q on q.tenant_id = $5 and q.name = $1
cross join lateral (
    select array_agg(r.name) filter (where r.name is not null),
           array_agg(r.id) filter (where r.name is not null),
           (array_agg(r.id) filter (where r.name is null))[1]
    from queen.log_hotlist_reseed_v1($1, $2, $3, $4, $5) r) w;
PREPARE reseed_window_page(text, text, timestamptz, uuid, int4, int8, uuid, timestamptz) AS
select q.id is not null, coalesce(q.delayed_processing, 0), coalesce(q.window_buffer, 0), q.id,
       coalesce(q.partitions_deleted, 0), w.*
from (select) one
left join queen.queues q on q.tenant_id = $7 and q.name = $1
cross join lateral (
    select array_agg(r.name) filter (where r.name is not null),
           array_agg(r.id) filter (where r.name is not null),
           (array_agg(r.id) filter (where r.name is null))[1],
           (array_agg(r.write) filter (where r.name is null))[1],
           (array_agg(r.cutoff) filter (where r.name is null))[1]
    from queen.log_hotlist_reseed_window_v1($1, $2, $3, $4, $5, $6, $7, $8) r) w;
PREPARE retention_cleanup_step(int8, int4, timestamptz, uuid) AS
select * from queen.log_partition_cleanup_step_v1(queen._clock() - $1 * interval '1 s', $2, $3, $4);
PREPARE retention_due(text, uuid, timestamptz, uuid, int4) AS
select * from queen.log_due_v1($1, $2, $3, $4, $5);
PREPARE retention_history_step(int8, int4) AS
select * from queen.log_history_purge_step_v1(queen._clock() - $1 * interval '1 s', $2);
PREPARE retention_max_wait_step(uuid, timestamptz, int4) AS
select deleted, messages, bytes, done from queen.log_evict_max_wait_step_v1($1, $2, $3);
PREPARE retention_purge_step(uuid, timestamptz, int4) AS
select deleted, done from queen.log_txns_purge_step_v1($1, $2, $3);
PREPARE retention_step(uuid, timestamptz, timestamptz, int4) AS
select deleted, messages, bytes, done, consumed_deleted, consumed_messages, consumed_bytes from
    queen.log_retention_step_v1($1, $2, $3, $4);
PREPARE retention_walk_step(uuid, int4) AS
select * from queen.log_watermark_walk_step_v1($1, $2);
PREPARE seek_group(text, text, bool, timestamptz, uuid) AS
select r ->> 'error', (r ->> 'partitionsUpdated')::int8, null::uuid, (r ->> 'waits')::boolean
from queen.log_seek_consumer_group_v1($1, $2, $3, $4, $5) r;
PREPARE seek_partition(text, text, text, bool, timestamptz, uuid) AS
select r ->> 'error', (r ->> 'partitionsUpdated')::int8, (r ->> 'partitionId')::uuid,
       (r ->> 'waits')::boolean
from queen.log_seek_partition_v1($1, $2, $3, $4, $5, $6) r;
PREPARE segment_at(uuid, int8) AS
select * from queen.log_segment_at_v1($1, $2);
PREPARE set_switch(text, bool) AS
select queen.set_switch_v1($1, $2);
PREPARE stats_overview(uuid) AS
select queen.resources_overview_cached_v1($1);
PREPARE stats_queues(uuid) AS
select queen.list_queues_cached_v1($1);
PREPARE stats_refresh(uuid, int4) AS
select * from queen.refresh_stats_step_v1($1, $2);
PREPARE stats_refreshed(int8) AS
select queen.stats_refreshed_v1($1);
PREPARE stats_state AS
select * from queen.stats_state_v1();
PREPARE stats_timers AS
select queen.refresh_timer_stats_v1();
PREPARE subscribe_group(text, timestamptz, uuid) AS
select queen.update_consumer_group_subscription_v1($1, $2, $3);
PREPARE task_claim(text, text, int8) AS
select * from queen.task_claim_v1($1, $2, $3);
PREPARE task_register(text, int8) AS
select queen.task_register_v1($1, $2);
PREPARE task_release(text, int8, bool) AS
select queen.task_release_v1($1, $2, $3);
PREPARE timers_apply(uuid, text[], text[], text[], text[], text[], int8[], uuid[], bytea[], bool[],
    bool[], text) AS
select * from queen.log_timers_apply_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12);
PREPARE timers_claim(int8, int8, int4, int4, int8) AS
select * from queen.log_timers_claim_v1($1, $2, $3, $4, $5);
PREPARE timers_count(uuid, text, text) AS
select queen.log_timers_count_v1($1, $2, $3);
PREPARE timers_dead_letter(uuid[], text[], text[], int4) AS
select queen.log_timers_dlq_v1($1, $2, $3, $4);
PREPARE timers_due(int8, int4) AS
select * from queen.log_timers_due_v1($1, $2);
PREPARE timers_fail(uuid[], text[], text[], uuid[], int8, text, bool, int4) AS
select * from queen.log_timers_fail_v1($1, $2, $3, $4, $5, $6, $7, $8);
PREPARE timers_fire(uuid[], text[], text[], int4[], bytea[], bytea[], int4[], text[], uuid[]) AS
select * from queen.log_timers_fire_v1($1, $2, $3, $4, $5, $6, $7, $8, $9);
PREPARE timers_list(uuid, text, text, int4) AS
select * from queen.log_timers_list_v1($1, $2, $3, $4);
PREPARE timers_peek(uuid, text, text) AS
select * from queen.log_timers_peek_v1($1, $2, $3);
PREPARE transaction(uuid, text[], text[], int4[], bytea[], int8[], bytea[], uuid[], int8[], int8[],
    timestamptz[], uuid[], text[], text[], bytea[], text[], text[], text[], bool[], text[], text[],
    text[], text[], text[], int8[], uuid[], bytea[], bool[], bool[], text) AS
select t -> 'pushes', t -> 'acks', t - 'pushes' - 'acks' from queen.log_transaction_v1($1, $2, $3,
    $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, p_encrypted => $19,
    p_timer_kinds => $20, p_timer_queues => $21, p_timer_keys => $22, p_timer_txns => $23,
    p_timer_partitions => $24, p_timer_delays => $25, p_timer_ids => $26, p_timer_payloads => $27,
    p_timer_zstd => $28, p_timer_encrypted => $29, p_timer_producer => $30) t;
PREPARE transaction_letters(uuid, text[], text[], int4[], bytea[], int8[], bytea[], uuid[], int8[],
    int8[], timestamptz[], uuid[], text[], text[], bytea[], text[], text[], text[], uuid[], int8[],
    uuid[], text[], uuid[], text[], bytea[], bool[], timestamptz[], bool, bool[], text[], text[],
    text[], text[], text[], int8[], uuid[], bytea[], bool[], bool[], text) AS
select t -> 'pushes', t -> 'acks', t - 'pushes' - 'acks' from queen.log_transaction_v1($1, $2, $3,
    $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20, $21, $22, $23,
    $24, $25, $26, $27, $28, $29, $30, $31, $32, $33, $34, $35, $36, $37, $38, $39, $40) t;
PREPARE window_hashes(uuid, int8, bool, int8) AS
select * from queen.log_window_hashes_v1($1, $2, $3, $4);
