-- State that brokers share: switches, statistics and counters.
--
-- Statistics cache the counts of statistics/counts.sql. Counting 100,000 partitions takes seconds,
-- and reading the result of a refresh takes milliseconds. Successive refreshes also yield rates. A
-- refresh visits all queues in id order, a limited number per transaction, and writes only the rows
-- that changed. Sizes need no separate task and are never estimated, because each partition's row
-- has its exact segment_count and stored_bytes.
--
-- Lock order: counts are added by name, in a transaction of their own. All tables here are leaves.
--
-- With 10,000 queues of 10 partitions and two groups each, a refresh takes 4 to 5 s of CPU. The list
-- and the overview take 0.7 s and 0.15 s from the statistics, and 1.7 s and 2.3 s live.

-- Whether pushes and pops are in maintenance, and whether timers are accepted and fired. Only an
-- explicit true starts maintenance, and only an explicit false stops timers.
CREATE OR REPLACE FUNCTION queen.read_switches_v1(
    OUT maintenance boolean, OUT pop_maintenance boolean,
    OUT timers_schedule boolean, OUT timers_fire boolean)
LANGUAGE sql STABLE AS $$
    SELECT coalesce(bool_or(s.value -> 'enabled' = 'true') FILTER (WHERE s.key = 'maintenance_mode'),
                    false),
           coalesce(bool_or(s.value -> 'enabled' = 'true')
                        FILTER (WHERE s.key = 'pop_maintenance_mode'), false),
           coalesce(bool_and(s.value -> 'enabled' <> 'false')
                        FILTER (WHERE s.key = 'timers_schedule_enabled'), true),
           coalesce(bool_and(s.value -> 'enabled' <> 'false')
                        FILTER (WHERE s.key = 'timers_fire_enabled'), true)
    FROM queen.system_state s
    WHERE s.key IN ('maintenance_mode', 'pop_maintenance_mode', 'timers_schedule_enabled',
                    'timers_fire_enabled')
$$;

CREATE OR REPLACE FUNCTION queen.set_switch_v1(p_key text, p_enabled boolean) RETURNS void
LANGUAGE sql AS $$
    INSERT INTO queen.system_state AS s (key, value, updated_at)
    VALUES (p_key, jsonb_build_object('enabled', p_enabled), queen._clock())
    ON CONFLICT (key) DO UPDATE SET value = excluded.value, updated_at = excluded.updated_at
$$;

-- Records that a refresh of the statistics has just finished, and took p_took_ms.
CREATE OR REPLACE FUNCTION queen.stats_refreshed_v1(p_took_ms bigint) RETURNS void
LANGUAGE sql AS $$
    INSERT INTO queen.stats_state AS s (started_at, took_ms)
    VALUES (queen._clock() - make_interval(secs => p_took_ms / 1000.0), p_took_ms)
    ON CONFLICT (only_row) DO UPDATE SET started_at = excluded.started_at, took_ms = excluded.took_ms
$$;

-- The age of the statistics, and the duration of their last refresh. The age is null before the first refresh.
CREATE OR REPLACE FUNCTION queen.stats_state_v1(OUT age_ms bigint, OUT took_ms bigint)
LANGUAGE sql STABLE AS $$
    SELECT (SELECT floor(extract(epoch FROM queen._clock() - s.started_at) * 1000)::bigint
            FROM queen.stats_state s),
           coalesce((SELECT s.took_ms FROM queen.stats_state s), 0)
$$;

-- The age of the statistics in seconds, as responses show it: -1 before the first refresh.
CREATE OR REPLACE FUNCTION queen._stats_age(p_now timestamptz) RETURNS numeric
LANGUAGE sql STABLE AS $$
    SELECT coalesce((SELECT trim_scale(greatest(
        round(extract(epoch FROM p_now - s.started_at), 3), 0)) FROM queen.stats_state s), -1)
$$;

-- The age of a tenant's oldest statistics: large queues are not counted at every refresh.
CREATE OR REPLACE FUNCTION queen._stats_age(p_now timestamptz, p_tenant uuid) RETURNS numeric
LANGUAGE sql STABLE AS $$
    SELECT greatest(queen._stats_age(p_now), trim_scale(round(extract(epoch FROM p_now - min(s.as_of)), 3)))
    FROM queen.queue_stats s
    WHERE s.as_of IS NOT NULL
      AND (SELECT q.tenant_id FROM queen.queues q WHERE q.id = s.queue_id) = p_tenant
$$;

-- Adds a broker's delta; false when it was added already. Sources that have been silent for a week
-- are forgotten.
CREATE OR REPLACE FUNCTION queen.add_counts_v1(
    p_source uuid, p_number bigint, p_names text[], p_values bigint[])
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    INSERT INTO queen.count_sources AS s (source, number, told_at)
    VALUES (p_source, p_number, v_now)
    ON CONFLICT (source) DO UPDATE SET number = excluded.number, told_at = excluded.told_at
    WHERE s.number < excluded.number;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    INSERT INTO queen.cluster_counts AS c (name, value)
    SELECT d.name, d.value FROM unnest(p_names, p_values) AS d (name, value) ORDER BY d.name
    ON CONFLICT (name) DO UPDATE SET value = c.value + excluded.value;
    DELETE FROM queen.count_sources s
    WHERE s.source IN (SELECT o.source FROM queen.count_sources o
                       WHERE o.told_at < v_now - interval '7 days' FOR UPDATE SKIP LOCKED);
    RETURN true;
END $$;
