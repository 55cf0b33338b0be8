-- Retires the claim of schemas 1 and 2.

-- On an upgrade, index the leases that the claim of schemas 1 and 2 has written. Running brokers
-- now claim through sql/compat, which indexes their leases.
INSERT INTO queen.log_leases
SELECT c.worker_id, c.partition_id, c.consumer_group FROM queen.log_consumers c
WHERE c.worker_id <> '' AND to_regproc('queen._claim') IS NOT NULL;

-- @
-- Nothing calls these functions any more.
DROP FUNCTION IF EXISTS
    queen._append, queen._other_form, queen._claim, queen._claim_many, queen._leased, queen._policy,
    queen._scan_and_claim, queen._wire, queen.log_pop_specific_v1,
    queen.log_pop_wildcard_wire_v1, queen.log_pop_discover_wire_v1, queen._partition_figures,
    queen._timers_held, queen._keep_only, queen._resolve, queen.log_purge_leases_v1;
