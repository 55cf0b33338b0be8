#pragma once

namespace queen::test {

/// Creates the schema `tests`. Each function calls what the broker calls, for one consumer of the
/// default tenant, and has defaults for the arguments that most tests leave alone.
inline constexpr const char* kShortCalls = R"sql(
CREATE SCHEMA tests;

CREATE FUNCTION tests.tenant() RETURNS uuid
LANGUAGE sql IMMUTABLE AS $$ SELECT '00000000-0000-0000-0000-000000000001'::uuid $$;

CREATE FUNCTION tests.hash_rows() RETURNS SETOF queen.log_txns LANGUAGE sql STABLE AS $$
    TABLE queen.log_txns
    UNION ALL
    SELECT partition_id, base_offset, end_offset, created_at, hashes FROM queen.log_segments
    WHERE hashes IS NOT NULL
$$;

-- Moves hashes from their segments to log_txns, where earlier releases wrote them.
CREATE FUNCTION tests.separate_hashes(p_upto bigint = NULL) RETURNS void LANGUAGE sql AS $$
    INSERT INTO queen.log_txns
    SELECT partition_id, base_offset, end_offset, created_at, hashes FROM queen.log_segments
    WHERE hashes IS NOT NULL AND (base_offset > p_upto) IS NOT TRUE;
    UPDATE queen.log_segments SET hashes = NULL WHERE (base_offset > p_upto) IS NOT TRUE;
$$;

CREATE FUNCTION tests.claim(
    p_queue text, p_group text, p_names text[], p_messages integer, p_lease_s integer,
    p_worker text, p_auto_ack boolean = false, p_max_partitions integer = NULL,
    p_conflate boolean = NULL)
RETURNS SETOF queen.claim_result LANGUAGE sql AS $$
    SELECT * FROM queen.log_claim_v1(
        array_fill(p_queue, ARRAY[cardinality(p_names)]), p_names, ARRAY[cardinality(p_names)],
        ARRAY[tests.tenant()], ARRAY[p_group], ARRAY[p_worker], ARRAY[p_messages],
        ARRAY[p_max_partitions], '{67108864}', ARRAY[p_lease_s], ARRAY[p_auto_ack], '{all}', '{""}',
        ARRAY[p_conflate], '{false}')
$$;

CREATE FUNCTION tests.claim_queue(
    p_queue text, p_group text, p_messages integer, p_lease_s integer, p_worker text,
    p_auto_ack boolean = false, p_max_partitions integer = NULL, p_mode text = 'all',
    p_conflate boolean = NULL)
RETURNS SETOF queen.claim_result LANGUAGE sql AS $$
    SELECT * FROM queen.log_claim_queue_v1(
        p_queue, tests.tenant(), p_group, p_worker, p_messages, p_max_partitions, 67108864,
        p_lease_s, p_auto_ack, p_mode, '', p_conflate)
$$;

CREATE FUNCTION tests.claim_labels(
    p_namespace text, p_task text, p_group text, p_messages integer, p_lease_s integer,
    p_worker text, p_auto_ack boolean = false, p_max_partitions integer = NULL,
    p_mode text = 'all', p_conflate boolean = NULL)
RETURNS SETOF queen.claim_result LANGUAGE sql AS $$
    SELECT * FROM queen.log_claim_labels_v1(
        p_namespace, p_task, tests.tenant(), p_group, p_worker, p_messages, p_max_partitions,
        67108864, p_lease_s, p_auto_ack, p_mode, '', p_conflate)
$$;

-- Completes the whole leased batch that ends at p_last. Returns no row if there is no such batch.
CREATE FUNCTION tests.ack_batch(p_pid uuid, p_group text, p_worker text, p_last bigint)
RETURNS TABLE (acked bigint, conflated bigint) LANGUAGE sql AS $$
    SELECT a.completed + a.conflated, a.conflated
    FROM queen.log_consumers c,
         queen.log_complete_v1(ARRAY[tests.tenant()], ARRAY[c.partition_id], ARRAY[p_group],
                               ARRAY[p_worker], ARRAY[c.batch_end], ARRAY[p_last]) a
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group AND c.batch_end = p_last
$$;

-- Acknowledges the message at an offset, if there is one.
CREATE FUNCTION tests.ack_offset(
    p_queue text, p_partition text, p_group text, p_worker text, p_offset bigint,
    p_status text = 'completed')
RETURNS jsonb LANGUAGE sql AS $$
    SELECT queen.log_ack_by_hash_v1(p.id, p_group, p_worker, ARRAY[h.hash], ARRAY[p_status])
    FROM queen.queues q JOIN queen.log_partitions p ON p.queue_id = q.id,
         queen._hashes_between(p.id, p_offset, p_offset) h
    WHERE q.tenant_id = tests.tenant() AND q.name = p_queue AND p.name = p_partition
$$;

-- One page of a scan. A window of 0 scans the whole queue.
CREATE FUNCTION tests.reseed(
    p_queue text, p_group text, p_limit integer, p_window_ms bigint = 0, p_after uuid = NULL,
    p_after_write timestamptz = NULL)
RETURNS TABLE (names text[], next_id uuid, next_write timestamptz) LANGUAGE sql STABLE AS $$
    SELECT names, next_id, next_write FROM queen.log_reseed_v1(
        ARRAY[tests.tenant()], ARRAY[p_queue], ARRAY[p_group], ARRAY[p_limit],
        ARRAY[coalesce(p_after, '00000000-0000-0000-0000-000000000000')], ARRAY[p_window_ms],
        ARRAY[p_after_write], NULL)
$$;
)sql";

} // namespace queen::test
