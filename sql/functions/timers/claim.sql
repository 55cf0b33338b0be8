-- Finds and claims due timers. Nothing here waits for a lock.
--
-- Timers reach a partition in due order, across shards, claims and brokers: a timer cannot be claimed
-- while an earlier one for its partition is claimed or waits out a transient failure, unless the queue has no
-- ordering. A timer that has failed permanently gives up its place, so it neither blocks its partition nor slows
-- the scan. Suspended jobs resume in segments of their own, so a claim takes either them or the other timers of a
-- partition.

-- A timer's place in its tenant's line. An index depends on this definition.
CREATE OR REPLACE FUNCTION queen._timer_place(
    p_attempts integer, p_deliver_at timestamptz, p_visible_at timestamptz)
RETURNS timestamptz
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT CASE WHEN p_attempts = 0 THEN p_deliver_at ELSE p_visible_at END
$$;

-- The shards of a set: bit n is shard n.
CREATE OR REPLACE FUNCTION queen._timer_shards(p_shards bigint) RETURNS SETOF smallint
LANGUAGE sql IMMUTABLE PARALLEL SAFE ROWS 64 AS $$
    SELECT s::smallint FROM generate_series(0, 63) s WHERE (p_shards >> s) & 1 = 1
$$;

-- When there is something to do: next_us until the first timer of these shards becomes visible,
-- negative since when, null without any timer; how many are visible, up to p_cap; the lateness of
-- the first. By shard: an ANY over the leading column would lose the order of the index.
CREATE OR REPLACE FUNCTION queen.log_timers_due_v1(p_shards bigint, p_cap integer)
RETURNS TABLE (next_us bigint, due bigint, capped boolean, late_us bigint)
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET max_parallel_workers_per_gather = 0 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_cap   bigint := greatest(p_cap, 1);
    v_first timestamptz;
    v_due   bigint := 0;
BEGIN
    SELECT min(h.visible_at) INTO v_first
    FROM queen._timer_shards(p_shards) AS s (shard)
    CROSS JOIN LATERAL (SELECT t.visible_at FROM queen.log_timers t WHERE t.shard = s.shard
                        ORDER BY t.visible_at LIMIT 1) h;
    IF v_first <= v_now THEN
        SELECT count(*) INTO v_due
        FROM (SELECT 1
              FROM queen._timer_shards(p_shards) AS s (shard)
              CROSS JOIN LATERAL (SELECT 1 FROM queen.log_timers t
                                  WHERE t.shard = s.shard AND t.visible_at <= v_now
                                  ORDER BY t.visible_at LIMIT v_cap + 1) h
              LIMIT v_cap + 1) w;
    END IF;
    RETURN QUERY
    SELECT (extract(epoch FROM v_first - v_now) * 1000000)::bigint, least(v_due, v_cap),
           v_due > v_cap,
           greatest((extract(epoch FROM v_now - v_first) * 1000000)::bigint, 0);
END $$;

-- The tenants that have due timers. A few due timers are read directly. A backlog could hide a
-- tenant, so then the first timer of every tenant is checked instead.
CREATE OR REPLACE FUNCTION queen._due_tenants(p_shards bigint, p_now timestamptz) RETURNS uuid[]
LANGUAGE plpgsql STABLE SET enable_sort = off AS $$
DECLARE
    c_few     CONSTANT integer := 200;
    v_tenants uuid[] := ARRAY(
        SELECT t.tenant_id
        FROM queen._timer_shards(p_shards) AS s (shard),
             LATERAL (SELECT t.tenant_id FROM queen.log_timers t
                      WHERE t.shard = s.shard AND t.visible_at <= p_now
                      ORDER BY t.visible_at LIMIT c_few) t
        LIMIT c_few);
BEGIN
    IF cardinality(v_tenants) < c_few THEN
        RETURN ARRAY(SELECT DISTINCT unnest(v_tenants));
    END IF;
    RETURN ARRAY(
        WITH RECURSIVE heads (tenant, place) AS (
            (SELECT t.tenant_id, queen._timer_place(t.attempts, t.deliver_at, t.visible_at)
             FROM queen.log_timers t WHERE t.tenant_id IS NOT NULL AND t.attempts >= 0
             ORDER BY 1, 2 LIMIT 1)
            UNION ALL
            SELECT n.* FROM heads h, LATERAL (
                SELECT t.tenant_id, queen._timer_place(t.attempts, t.deliver_at, t.visible_at)
                FROM queen.log_timers t WHERE t.tenant_id > h.tenant AND t.attempts >= 0
                ORDER BY 1, 2 LIMIT 1) n)
        SELECT h.tenant FROM heads h WHERE h.place <= p_now);
END $$;

-- The first p_want timers of a tenant that may be claimed, in due order, as parallel arrays. The scan
-- widens to get past blocked partitions, and gives up after c_depth timers. It leaves out the queues in
-- p_except, as far as c_reach. Both bounds are guesses. o_calls has the queue of each debounced call among them.
CREATE OR REPLACE FUNCTION queen._claimable_timers(
    p_tenant uuid, p_shards bigint, p_now timestamptz, p_want integer, p_except text[],
    OUT o_rows tid[], OUT o_places timestamptz[], OUT o_bytes integer[], OUT o_calls text[])
LANGUAGE plpgsql STABLE SET enable_sort = off SET enable_incremental_sort = off AS $$
DECLARE
    c_depth CONSTANT integer := 10000;
    c_reach CONSTANT integer := 100000;
    v_depth integer := p_want;
    v_read  bigint;
BEGIN
    LOOP
        WITH line AS MATERIALIZED (
            SELECT *
            FROM (SELECT t.ctid AS tid, t.queue, t."partition", t.visible_at > p_now AS held,
                         t.resumes IS TRUE AS resumes, t.latest_at IS NOT NULL AS debounced,
                         octet_length(t.payload) AS bytes,
                         queen._timer_place(t.attempts, t.deliver_at, t.visible_at) AS place
                  FROM queen.log_timers t
                  WHERE t.tenant_id = p_tenant AND t.attempts >= 0 AND (p_shards >> t.shard) & 1 = 1
                    AND queen._timer_place(t.attempts, t.deliver_at, t.visible_at) <= p_now
                  ORDER BY place LIMIT c_reach) d
            WHERE d.queue <> ALL (p_except) ORDER BY d.place LIMIT v_depth),
        unordered AS (
            SELECT h.queue FROM (SELECT DISTINCT queue FROM line WHERE held) h
            WHERE (queen._queue(p_tenant, h.queue COLLATE "default")).ordering = 'none')
        SELECT array_agg(c.tid), array_agg(c.place), array_agg(c.bytes), array_agg(c.queue) FILTER (WHERE c.debounced),
               (SELECT count(*) FROM line)
        INTO o_rows, o_places, o_bytes, o_calls, v_read
        FROM (SELECT l.tid, l.place, l.bytes, l.queue, l.debounced
              FROM (SELECT *, min(place) FILTER (WHERE held AND queue NOT IN (TABLE unordered)) OVER w AS first_held,
                           min(place) FILTER (WHERE resumes AND NOT held) OVER w AS first_resumed,
                           min(place) FILTER (WHERE NOT resumes AND NOT held) OVER w AS first_other
                    FROM line WINDOW w AS (PARTITION BY "partition" COLLATE "C", queue)) l
              WHERE NOT l.held AND l.place <= coalesce(l.first_held, 'infinity')
                AND l.resumes = coalesce(l.first_resumed < l.first_other, l.first_other IS NULL)
              ORDER BY l.place, l.tid LIMIT p_want) c;
        EXIT WHEN cardinality(o_rows) = p_want OR v_read < v_depth OR v_depth >= c_depth;
        v_depth := least(v_depth * 4, c_depth);
    END LOOP;
END $$;

-- The same, unless most of those timers are debounced calls. Each needs a decision of its own and may fire nothing, so
-- their queues then leave half of the places to the timers of other queues, and take at most c_calls.
CREATE OR REPLACE FUNCTION queen._timers_in_turn(
    p_tenant uuid, p_shards bigint, p_now timestamptz, p_want integer, p_except text[],
    OUT o_rows tid[], OUT o_places timestamptz[], OUT o_bytes integer[])
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_calls  CONSTANT integer := 250;  -- measured: parking them takes about 100 ms
    v_busy   text[];
    v_others record;
BEGIN
    SELECT * INTO o_rows, o_places, o_bytes, v_busy
    FROM queen._claimable_timers(p_tenant, p_shards, p_now, p_want, p_except);
    IF (p_want > 1 AND cardinality(o_rows) = p_want AND cardinality(v_busy) > p_want / 2) IS NOT TRUE THEN
        RETURN;
    END IF;
    v_busy := ARRAY(SELECT DISTINCT unnest(v_busy));
    v_others := queen._timers_in_turn(p_tenant, p_shards, p_now, p_want / 2, p_except || v_busy);
    SELECT (v_others.o_rows || array_agg(c.tid))[:p_want], (v_others.o_places || array_agg(c.place))[:p_want],
           (v_others.o_bytes || array_agg(c.bytes))[:p_want]
    INTO o_rows, o_places, o_bytes
    FROM (SELECT * FROM unnest(o_rows, o_places, o_bytes) AS u (tid, place, bytes)
          WHERE (SELECT t.queue FROM queen.log_timers t WHERE t.ctid = u.tid) = ANY (v_busy) LIMIT c_calls) c;
END $$;

-- How many timers of a queue are due, among the first of its tenant.
CREATE OR REPLACE FUNCTION queen._due_timers(q queen.queues, p_now timestamptz) RETURNS bigint
LANGUAGE plpgsql STABLE SET enable_sort = off AS $$
BEGIN
    RETURN (SELECT count(*) FILTER (WHERE t.queue = q.name COLLATE "C")
            FROM (SELECT t.queue FROM queen.log_timers t
                  WHERE t.tenant_id = q.tenant_id AND t.attempts >= 0
                    AND queen._timer_place(t.attempts, t.deliver_at, t.visible_at) <= p_now
                  ORDER BY queen._timer_place(t.attempts, t.deliver_at, t.visible_at) LIMIT 10000) t);
END $$;

-- Claims due timers for p_lease_ms, each with its own token, and returns them in due order. Tenants
-- take turns. The claim ends at p_rows timers, at p_per_tenant of one tenant, or with the timer that
-- brings the payloads to p_bytes. Locked rows are skipped, and so is a tenant for which another claim
-- is running. Order holds among the shards in p_shards.
--
-- The timers of a frozen tenant wait. functions/timers/debounce.sql decides on those whose job is still unfinished.
CREATE OR REPLACE FUNCTION queen.log_timers_claim_v1(
    p_shards bigint, p_lease_ms bigint, p_rows integer, p_per_tenant integer,
    p_bytes bigint DEFAULT 33554432)
RETURNS TABLE (tenant_id uuid, queue text, timer_key text, "partition" text, claim_token uuid,
               txn text, message_id uuid, payload bytea, payload_zstd boolean, encrypted boolean,
               producer_sub text, attempts integer, late_us bigint)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET max_parallel_workers_per_gather = 0 AS $$
#variable_conflict use_column
DECLARE
    v_now    timestamptz := queen._clock();
    v_rows   integer := greatest(p_rows, 1);
    v_locked uuid[];
    v_share  integer;
    v_chosen tid[];
BEGIN
    -- A statement of its own, so that the next one sees what the last holder claimed. The limit
    -- spares the lock table, and the random order keeps it from starving a tenant.
    v_locked := ARRAY(
        SELECT d.tenant
        FROM (SELECT u.tenant FROM unnest(queen._due_tenants(p_shards, v_now)) AS u (tenant)
              WHERE u.tenant NOT IN (SELECT f.tenant_id FROM queen.frozen_tenants f)
              ORDER BY random() LIMIT 200) d
        WHERE pg_try_advisory_xact_lock(queen._lock_number('timer_claim'), uuid_hash(d.tenant)));
    IF cardinality(v_locked) = 0 THEN
        RETURN;
    END IF;
    -- Up to four equal shares, so that a tenant can use what the others leave.
    v_share := least(greatest(p_per_tenant, 1), v_rows, ceil(4.0 * v_rows / cardinality(v_locked)));
    v_chosen := ARRAY(
        SELECT r.tid
        FROM (SELECT c.tid, row_number() OVER turns AS n, sum(c.bytes) OVER turns - c.bytes AS before
              FROM unnest(v_locked) AS u (tenant),
                   queen._timers_in_turn(u.tenant, p_shards, v_now, v_share, '{}') f,
                   unnest(f.o_rows, f.o_places, f.o_bytes) WITH ORDINALITY
                       AS c (tid, place, bytes, turn)
              WINDOW turns AS (ORDER BY c.turn, c.place ROWS UNBOUNDED PRECEDING)) r
        WHERE r.n <= v_rows AND r.before < greatest(p_bytes, 1));
    v_chosen := queen._admit_timers(v_chosen, v_now);
    RETURN QUERY
    WITH taken AS (
        UPDATE queen.log_timers t SET
            claimed_until = v_now + greatest(p_lease_ms, 1) * interval '1 millisecond',
            claim_token = gen_random_uuid()
        WHERE t.ctid = ANY (v_chosen)
        RETURNING t.*)
    SELECT t.tenant_id, t.queue, t.timer_key, t."partition", t.claim_token, t.txn, t.message_id,
           t.payload, t.payload_zstd, t.encrypted, t.producer_sub, t.attempts,
           (extract(epoch FROM v_now - t.deliver_at) * 1000000)::bigint
    FROM taken t
    ORDER BY t.deliver_at, t.tenant_id, t.queue, t.timer_key;
END $$;
