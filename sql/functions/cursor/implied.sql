-- Remembers the messages of a cumulative cursor that only the ack of a later one has completed. The first ack of such
-- a message still counts: it can commit a transaction, or make a dead letter.
--
-- The caller has locked the cursor. A lease of '' stands for any lease.

-- Until when the messages that an ack implies are remembered: one leaseTime beyond the end of their lease.
CREATE OR REPLACE FUNCTION queen._implied_until(p_lease_end timestamptz, p_lease_time integer, p_now timestamptz)
RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT greatest(p_lease_end, p_now) + p_lease_time * interval '1 s' $$;

-- Records the implied messages of the settlements at p_positions. p_until is parallel to p_settlements.
CREATE OR REPLACE FUNCTION queen._add_implied(
    p_settlements queen.settlement[], p_until timestamptz[], p_positions integer[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.log_implied (partition_id, consumer_group, lease, offsets, last_offset, expires_at)
    SELECT s.partition_id, s.consumer_group, s.implied_lease, s.implied, upper(s.implied) - 1, p_until[s.ordinality]
    FROM unnest(p_settlements) WITH ORDINALITY s WHERE NOT isempty(s.implied) AND s.ordinality = ANY (p_positions);
END $$;

-- The rows of a lease that have some of p_offsets. p_reach is the size of the largest batch.
CREATE OR REPLACE FUNCTION queen._implied_among(
    p_pid uuid, p_group text, p_lease text, p_offsets int8multirange, p_reach integer)
RETURNS TABLE (tid tid, offsets int8multirange)
LANGUAGE sql STABLE AS $$
    SELECT i.ctid, i.offsets FROM queen.log_implied i
    WHERE i.partition_id = p_pid AND i.consumer_group = p_group AND p_lease IN ('', i.lease)
      AND i.last_offset BETWEEN lower(p_offsets) AND upper(p_offsets) + p_reach AND i.offsets && p_offsets
$$;

-- Forgets implied messages, because they have had an ack of their own.
CREATE OR REPLACE FUNCTION queen._remove_implied(p_pid uuid, p_group text, p_offsets int8multirange, p_reach integer)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_rows tid[] := ARRAY(SELECT r.tid FROM queen._implied_among(p_pid, p_group, '', p_offsets, p_reach) r);
BEGIN
    DELETE FROM queen.log_implied i WHERE i.ctid = ANY (v_rows) AND i.offsets <@ p_offsets;
    UPDATE queen.log_implied i SET offsets = i.offsets - p_offsets WHERE i.ctid = ANY (v_rows);
END $$;

-- The latest lease among p_leases that still has implied messages. A null array stands for all leases.
CREATE OR REPLACE FUNCTION queen._implying_lease(p_pid uuid, p_group text, p_leases text[]) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT i.lease FROM queen.log_implied i
            WHERE i.partition_id = p_pid AND i.consumer_group = p_group
              AND (p_leases IS NULL OR i.lease = ANY (p_leases))
            ORDER BY i.last_offset DESC LIMIT 1);
END $$;
