-- Counts the messages that run under a queue's limit.
--
-- A row of group_limits lists the leases that claims have granted, and a count looks up which of them are still live.
-- That reads no index entries of other leases, however old a snapshot keeps them.
--
-- While the list is short, every claim counts. A long list moves to lease_pages, and claims then use most_running: the
-- last count, plus what they have granted, minus the endings that acks have credited. It is never too low. An expired
-- lease leaves it too high, until the next count replaces it.

-- The longest list that stays in group_limits. It keeps that row small enough to be stored inline.
CREATE OR REPLACE FUNCTION queen._few_leases() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 32 $$;

-- When a long list may be counted again to find room.
CREATE OR REPLACE FUNCTION queen._next_count(l queen.group_limits) RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT l.counted_at + interval '1 s' $$;

-- Whether a claim counts. It counts a long list once that has doubled, and every second while claims run out of room.
CREATE OR REPLACE FUNCTION queen._needs_count(l queen.group_limits, p_max_running integer, p_now timestamptz)
RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT l.first_page IS NULL OR l.page_room <= 0 OR NOT queen._counts_endings(p_max_running)
           OR (l.most_running >= p_max_running OR l.limited_at >= l.counted_at) IS TRUE
              AND NOT queen._is_live(queen._next_count(l), p_now)
$$;

-- Whether a run that looks expired must still be counted, because a transaction that found it live had not committed.
-- That may be a renewal, or an ack whose credit is subtracted later. Both read the clock under the cursor's lock, so
-- neither can follow once this has returned false.
CREATE OR REPLACE FUNCTION queen._may_be_renewed(r queen.log_runs, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    IF NOT queen._lock_cursor_now(r.partition_id, r.consumer_group) THEN
        RETURN true;
    END IF;
    RETURN NOT EXISTS (SELECT FROM queen._runs_of(r.lease, r.partition_id, r.consumer_group) n
                       WHERE n.offsets = r.offsets AND NOT queen._run_is_leased(n, p_now));
END $$;

-- The listed leases that are live, their messages, and when the first of them ends. With p_exact, it locks the cursors
-- of expired leases. o_credited are the endings that this count includes, but whose credits have yet to be applied.
CREATE OR REPLACE FUNCTION queen._live_leases(
    l queen.group_limits, p_exact boolean, p_now timestamptz,
    OUT o_leases text[], OUT o_partitions uuid[], OUT o_running bigint, OUT o_until timestamptz, OUT o_credited bigint)
LANGUAGE plpgsql AS $$
BEGIN
    IF l.first_page IS NOT NULL THEN
        SELECT array_agg(a.lease), array_agg(a.pid) INTO l.leases, l.partitions
        FROM (SELECT * FROM unnest(l.leases, l.partitions)
              UNION
              SELECT u.* FROM queen.lease_pages p, unnest(p.leases, p.partitions) u
              WHERE p.queue_id = l.queue_id AND p.consumer_group = l.consumer_group AND p.page >= l.first_page)
             a (lease, pid);
    END IF;
    -- Runs and credits must come from one snapshot.
    SELECT coalesce(array_agg(u.lease), '{}'), coalesce(array_agg(u.pid), '{}'), coalesce(sum(n.messages), 0),
           min(n.until), (SELECT coalesce(sum(c.ended), 0) FROM queen._new_credits(l) c)
    INTO o_leases, o_partitions, o_running, o_until, o_credited
    FROM unnest(l.leases, l.partitions) AS u (lease, pid),
         LATERAL (SELECT sum(queen._size(r.offsets)) AS messages, min(r.visible_at) AS until
                  FROM queen._runs_of(u.lease, u.pid, l.consumer_group) r
                  WHERE CASE WHEN queen._run_is_leased(r, p_now) THEN true
                             WHEN p_exact THEN queen._may_be_renewed(r, p_now) END) n
    WHERE n.messages > 0;
END $$;

-- Moves the list of a locked limit to a new page, if it is long. Page numbers only rise, so that no scan meets deleted
-- pages. The caller must store the limit.
CREATE OR REPLACE FUNCTION queen._spill_leases(INOUT l queen.group_limits)
LANGUAGE plpgsql AS $$
DECLARE
    v_page  bigint := coalesce(l.next_page, 0);
    v_count integer := cardinality(l.leases);
BEGIN
    IF v_count > queen._few_leases() THEN
        INSERT INTO queen.lease_pages SELECT q.id, l.consumer_group, v_page, l.leases, l.partitions
        FROM queen.queues q WHERE q.id = l.queue_id FOR KEY SHARE SKIP LOCKED;
        IF FOUND THEN
            l.page_room := CASE WHEN l.first_page IS NULL THEN v_count ELSE l.page_room - v_count END;
            l.first_page := coalesce(l.first_page, v_page);
            l.next_page := v_page + 1;
            l.leases := '{}';
            l.partitions := '{}';
        END IF;
    END IF;
END $$;

-- Counts for a claim, and drops the leases that have ended. It rewrites a long list only if that has doubled or has
-- become short. The caller must store a limit that has or had pages.
CREATE OR REPLACE FUNCTION queen._recount(
    INOUT p_limit queen.group_limits, p_now timestamptz, OUT o_running bigint, OUT o_until timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_live record := queen._live_leases(p_limit, true, p_now);
BEGIN
    o_running := v_live.o_running;
    o_until := v_live.o_until;
    p_limit.most_running := o_running + v_live.o_credited;
    p_limit.counted_at := p_now;
    IF p_limit.first_page IS NOT NULL THEN
        IF p_limit.page_room > 0 AND cardinality(v_live.o_leases) > queen._few_leases() THEN
            RETURN;
        END IF;
        DELETE FROM queen.lease_pages p
        WHERE p.queue_id = p_limit.queue_id AND p.consumer_group = p_limit.consumer_group
          AND p.page >= p_limit.first_page;
        p_limit.first_page := NULL;
    END IF;
    p_limit.leases := v_live.o_leases;
    p_limit.partitions := v_live.o_partitions;
    p_limit := queen._spill_leases(p_limit);
END $$;
