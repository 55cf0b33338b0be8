-- A result row of log_consume_v1. The first 21 fields are those of a claim_result, without the ones that
-- only the claim itself needs. A row for an ack has `completed`, and its `pop` is the position of the run.
CREATE TYPE queen.consume_result AS (
    pop integer, candidate integer, queue text, partition text, partition_id uuid, verdict text,
    lease_ms bigint, last_offset bigint, batch_start bigint, batch_end bigint, registered boolean,
    conflates boolean, conflict boolean, delay_s integer, window_s integer, min_wait_ms integer,
    attempt integer, bases bigint[], ends bigint[], times timestamptz[], blobs bytea[],
    completed bigint, conflated bigint);
