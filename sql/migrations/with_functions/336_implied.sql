-- Up to schema 13, the cursor itself had the implied messages of one lease.
INSERT INTO queen.log_implied (partition_id, consumer_group, lease, offsets, last_offset, expires_at)
SELECT c.partition_id, c.consumer_group, coalesce(c.implied_lease, ''), c.implied, upper(c.implied) - 1,
       greatest(c.lease_expires_at, now()) + interval '1 day'
FROM queen.log_consumers c WHERE NOT isempty(c.implied) AND upper(c.implied) - 1 <= c.committed;
