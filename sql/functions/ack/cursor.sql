-- Writes the result of an ack to a cursor that the caller has locked.
--
--   p_release  ends the lease
--   p_charge   the offset that uses one retry; null for none
--   p_reset    gives the next message a full retry limit and a first delivery attempt
--   p_hold     with p_release: the group gets nothing from the partition until then
--   p_refund   the delivery of the next message does not count
--   p_implied  replaces `implied` unless it is null; p_implied_lease likewise
--
-- An incomplete batch keeps its attempt count at its first open offset, so that the next delivery
-- continues the count. The used retries are cleared when the batch is complete or the cursor passes
-- the message that used them.
CREATE OR REPLACE FUNCTION queen._settle(
    p_pid uuid, p_group text, p_committed bigint, p_release boolean, p_charge bigint,
    p_reset boolean, p_consumed bigint, p_hold timestamptz DEFAULT NULL,
    p_implied int8multirange DEFAULT NULL, p_implied_lease text DEFAULT NULL,
    p_refund boolean DEFAULT false)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.log_consumers c SET
        committed = p_committed,
        total_consumed = c.total_consumed + p_consumed,
        worker_id = CASE WHEN p_hold IS NOT NULL THEN ''
                         WHEN p_release THEN NULL ELSE c.worker_id END,
        lease_expires_at = CASE WHEN p_release THEN p_hold ELSE c.lease_expires_at END,
        lease_acquired_at = CASE WHEN p_release THEN NULL ELSE c.lease_acquired_at END,
        batch_end = CASE WHEN p_release THEN NULL ELSE c.batch_end END,
        attempt_offset = CASE WHEN p_committed = c.committed THEN c.attempt_offset
                              WHEN p_reset THEN NULL
                              WHEN p_committed < c.batch_end THEN p_committed + 1 END,
        attempt_count = CASE WHEN p_committed = c.committed OR NOT p_reset AND p_committed < c.batch_end
                             THEN greatest(c.attempt_count - p_refund::integer, 0) ELSE 0 END,
        implied = coalesce(p_implied, c.implied),
        implied_lease = coalesce(p_implied_lease, c.implied_lease),
        prior_attempt_offset = NULL,
        prior_attempt_count = 0,
        batch_retry_count = CASE WHEN f.fresh THEN 0 ELSE c.batch_retry_count END
                            + CASE WHEN p_charge IS NULL THEN 0 ELSE 1 END,
        retry_offset = greatest(CASE WHEN f.fresh THEN NULL ELSE c.retry_offset END, p_charge)
    FROM (SELECT k.partition_id, k.consumer_group,
                 p_reset OR coalesce(p_committed >= k.batch_end, false)
                     OR coalesce(p_committed >= k.retry_offset, false) AS fresh
          FROM queen.log_consumers k
          WHERE k.partition_id = p_pid AND k.consumer_group = p_group) f
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group;
END $$;
