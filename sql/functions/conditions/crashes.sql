-- Finds the message that keeps ending its consumers. Unlike _current_conditions, it needs no task name.

-- The condition `crashing` for the message whose lease has expired most often, or null. Of equal ones, it names the one
-- that shares its lease with the fewest others. A worker may postpone such a message between two crashes, so it need
-- not be leased now. A cumulative cursor lacks the time of the first delivery, so the conditions of the previous check,
-- p_before, carry the start.
CREATE OR REPLACE FUNCTION queen._crashing_json(p_group text, p_pids uuid[], p_before jsonb[], p_now timestamptz)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_least CONSTANT integer := 3;  -- a guess
    v_found record;
    v_name  text;
BEGIN
    SELECT * INTO v_found
    FROM (SELECT r.partition_id AS pid, lower(r.offsets) AS pos, queen._size(r.offsets) AS size, r.first_at,
                 r.expiries + (r.state = 'leased' AND r.visible_at <= p_now)::integer AS expiries
          FROM unnest('{leased,released}'::text[]) s, queen._first_runs(p_pids, p_group, s, '-infinity') r
          UNION ALL
          SELECT u.pid, c.committed + 1, coalesce((c.whole).batch_end - c.committed, 1), NULL,
                 (c.whole).expiries + ((c.whole).batch_end IS NOT NULL AND (c.whole).lease_expires_at <= p_now)::integer
          FROM unnest(p_pids) AS u (pid), queen._cursor(u.pid, p_group) c
          WHERE (c.whole).attempt_offset = c.committed + 1) l
    WHERE l.expiries >= c_least ORDER BY l.expiries DESC, l.size, l.pid, l.pos LIMIT 1;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    v_name := (SELECT k.name FROM queen.log_partition_keys k WHERE k.id = v_found.pid);
    RETURN jsonb_build_object(
        'reason', 'crashing', 'messages', v_found.expiries, 'errorType', 'LeaseExpired',
        'since', coalesce((SELECT b ->> 'since' FROM unnest(p_before) b WHERE b ->> 'reason' = 'crashing'),
                          queen._iso_ms(coalesce(v_found.first_at, p_now))),
        'detail', format('The lease of the message at offset %s of the partition %s has expired %s times.%s',
                         v_found.pos, v_name, v_found.expiries,
                         ' That lease also holds the next ' || nullif(v_found.size - 1, 0) || '.'),
        'nextStep', 'Read the workers'' logs and fix the handler, or set maxDeliveries so that the message becomes a '
                    'dead letter.',
        'evidence', jsonb_build_object('partition', v_name, 'offset', v_found.pos));
END $$;
