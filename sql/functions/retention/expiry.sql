-- Keeps retention, ttl and maxWaitTimeSeconds away from leased messages.
--
-- Segments are removed only from the front of a partition, so a lease also keeps the expired messages
-- behind it. A slow consumer nearly always holds a lease and would stop expiry for good. Retention
-- therefore records in the cursor how far messages have expired, and the cursor jumps there when its
-- batch is done.
--
-- Only _expire_deliveries waits for a lock, and only briefly. A retention step holds the partition FOR UPDATE.

-- The first offset older than p_cutoff that is, or may be about to be, under a lease; null if there is
-- none. The other cursors that could claim such an offset are locked until the caller commits, so
-- claims skip them. A cursor that is locked already may be in the middle of a claim and counts as
-- leased, and so does one that _expire_deliveries left with an old message. Cursors that are past the
-- cutoff are left alone.
CREATE OR REPLACE FUNCTION queen._first_leased_offset(
    p_pid uuid, p_log_start bigint, p_last_offset bigint, p_cutoff timestamptz)
RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN (
        SELECT min(c.committed + 1) FILTER (WHERE NOT EXISTS (
                   SELECT FROM queen.log_consumers k
                   WHERE k.partition_id = p_pid AND k.consumer_group = c.consumer_group
                     AND NOT (queen._is_leased(k, v_now) AND k.batch_end > k.committed)
                     AND k.unfinished IS NULL
                   FOR SHARE SKIP LOCKED))
        FROM queen.log_consumers c
        WHERE c.partition_id = p_pid AND c.committed < p_last_offset
          AND p_cutoff > (SELECT s.created_at FROM queen.log_segments s
                          WHERE s.partition_id = p_pid
                            AND s.base_offset <= greatest(c.committed + 1, p_log_start)
                          ORDER BY s.base_offset DESC LIMIT 1));
END $$;

-- Finishes the messages older than p_cutoff, except the leased ones, for the cursors that deliver
-- individually or wait for a retry delay. The segments of all other unfinished messages stay. p_notified is
-- the queue, if its application should be told.
CREATE OR REPLACE FUNCTION queen._expire_deliveries(
    p_pid uuid, p_log_start bigint, p_last_offset bigint, p_cutoff timestamptz, p_notified queen.queues,
    p_is_loss boolean)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_group  text;
    v_cursor queen.log_consumers;
    v_after  queen.log_consumers;
    v_last   bigint;
    v_now    timestamptz := queen._clock();
BEGIN
    FOR v_group IN SELECT c.consumer_group FROM queen.log_consumers c
                   WHERE c.partition_id = p_pid AND (c.unfinished IS NOT NULL OR queen._is_delayed(c, v_now))
                     AND p_cutoff > (SELECT s.created_at FROM queen._next_segment(p_pid, c.committed + 1) s)
                   ORDER BY 1
    LOOP
        v_last := coalesce(v_last, queen._offset_until(p_pid, p_cutoff - interval '1 microsecond',
                                                       p_log_start - 1, p_last_offset));
        CONTINUE WHEN NOT queen._await_cursors(ARRAY[p_pid], ARRAY[v_group]);
        v_cursor := queen._locked_cursor(p_pid, v_group);
        CONTINUE WHEN v_cursor.committed >= v_last
                      OR v_cursor.unfinished IS NULL AND NOT queen._is_delayed(v_cursor, v_now);
        v_after := queen._drop_expired(v_cursor, v_last, p_notified, p_is_loss, v_now);
        -- Candidate sources hold a partition back until the delay ends, unless they learn of the change.
        IF queen._is_held(v_cursor, p_last_offset, v_now) AND NOT queen._is_held(v_after, p_last_offset, v_now) THEN
            PERFORM queen._note_repair(n.tenant_id, n.queue, v_group, n.partition, 'resumed')
            FROM queen._partition_names(p_pid) n;
        END IF;
    END LOOP;
END $$;
