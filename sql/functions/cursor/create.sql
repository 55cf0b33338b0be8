-- Creates cursors, at the position that the subscription of their group gives them.

-- What a pop says about where a new group begins. Modes: all, new, timestamp; at: their time.
CREATE OR REPLACE FUNCTION queen._subscription(
    p_mode text, p_from text, OUT mode text, OUT at timestamptz)
LANGUAGE plpgsql AS $$
BEGIN
    IF coalesce(p_mode, '') NOT IN ('', 'all', 'new', 'new-only', 'new_only', 'newonly') THEN
        RAISE EXCEPTION 'unknown subscriptionMode "%"; allowed: all, new', p_mode
            USING ERRCODE = '22023';
    END IF;
    IF coalesce(p_from, '') NOT IN ('', 'now') THEN
        mode := 'timestamp';
        at := p_from::timestamptz;
    ELSIF p_from = 'now' OR p_mode IN ('new', 'new-only', 'new_only', 'newonly') THEN
        mode := 'new';
        at := queen._clock();
    ELSE
        mode := 'all';
        at := 'epoch';
    END IF;
END $$;

-- The cursor of a group that begins at p_at: just before the first segment that is not older, or at
-- the end. Most groups begin at one of the two ends; the others need a binary search. The partition's
-- values are the caller's snapshot, so a later push stays ahead of the cursor.
CREATE OR REPLACE FUNCTION queen._offset_before(
    p_pid uuid, p_at timestamptz, p_log_start bigint, p_last_offset bigint, p_newest timestamptz)
RETURNS bigint
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    IF p_newest < p_at THEN
        RETURN p_last_offset;
    END IF;
    RETURN coalesce((SELECT CASE WHEN s.created_at >= p_at THEN s.base_offset - 1
                                 ELSE queen._offset_until(p_pid, p_at - interval '1 microsecond',
                                                          s.base_offset - 1, p_last_offset) END
                     FROM queen.log_segments s
                     WHERE s.partition_id = p_pid AND s.base_offset >= p_log_start
                     ORDER BY s.base_offset LIMIT 1), p_last_offset);
END $$;

-- Creates a group's cursor in one partition. Returns false if that would require waiting for a lock.
-- The cursor starts at the stored subscription, or else at the one that this pop requests, or else
-- at the beginning. Queue mode always starts at the beginning. A pop cannot skip what a seek has kept.
CREATE OR REPLACE FUNCTION queen._create_cursor(
    p_qid uuid, p_pid uuid, p_group text, p_mode text, p_at timestamptz)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_part   record;
    v_stored timestamptz;
    v_seed   bigint := -1;
BEGIN
    IF NOT queen._try_lock_new_cursor(p_qid, p_pid, p_group) THEN
        RETURN false;
    END IF;
    SELECT p.log_start, p.last_offset, p.newest_at INTO v_part
    FROM queen.log_partitions p WHERE p.id = p_pid FOR KEY SHARE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    IF p_group <> queen._queue_mode() THEN
        SELECT m.subscription_timestamp INTO v_stored
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = p_qid AND m.consumer_group = p_group AND m.partition_name = '';
        IF NOT FOUND AND p_mode <> 'all' THEN
            SELECT least(s.at, p_at) INTO v_stored
            FROM queen.group_seeks s WHERE s.queue_id = p_qid AND s.consumer_group = p_group;
        END IF;
        IF FOUND OR p_mode = 'timestamp' THEN
            v_seed := queen._offset_before(p_pid, coalesce(v_stored, p_at), v_part.log_start,
                                           v_part.last_offset, v_part.newest_at);
        ELSIF p_mode = 'new' THEN
            v_seed := v_part.last_offset;
        END IF;
    END IF;
    INSERT INTO queen.log_consumers (partition_id, consumer_group, committed)
    VALUES (p_pid, p_group, v_seed)
    ON CONFLICT (partition_id, consumer_group) DO NOTHING;
    RETURN true;
END $$;

-- Creates and locks the missing cursor of a pop. Returns no row if that would mean waiting.
CREATE OR REPLACE FUNCTION queen._lock_new_cursor(p_qid uuid, p_pid uuid, p_pop queen.pop_v2)
RETURNS SETOF queen.log_consumers
LANGUAGE plpgsql ROWS 1 AS $$
DECLARE
    v_sub record := queen._subscription(p_pop.subscription_mode, p_pop.subscription_from);
BEGIN
    IF queen._create_cursor(p_qid, p_pid, p_pop.consumer_group, v_sub.mode, v_sub.at) THEN
        RETURN QUERY SELECT * FROM queen.log_consumers k
                     WHERE k.partition_id = p_pid AND k.consumer_group = p_pop.consumer_group
                     FOR UPDATE SKIP LOCKED;
    END IF;
END $$;

-- Creates the missing cursors of a pop among some partitions, unless that needs a wait. Those of queue mode all start
-- at the beginning, so one statement inserts them.
CREATE OR REPLACE FUNCTION queen._create_cursors(p_qid uuid, p_names text[], p_pop queen.pop_v2) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.log_consumers (partition_id, consumer_group)
    SELECT p.id, p_pop.consumer_group FROM unnest(p_names) AS u (name), queen._partition_by_name(p_qid, u.name) p
    WHERE CASE WHEN (SELECT true FROM queen._cursor(p.id, p_pop.consumer_group)) THEN false
               WHEN p_pop.consumer_group <> queen._queue_mode()
               THEN (SELECT false FROM queen._lock_new_cursor(p_qid, p.id, p_pop))
               WHEN queen._try_lock_new_cursor(p_qid, p.id, p_pop.consumer_group)
               THEN (SELECT true FROM queen.log_partitions l WHERE l.id = p.id FOR KEY SHARE SKIP LOCKED) END
    ON CONFLICT DO NOTHING;
END $$;
