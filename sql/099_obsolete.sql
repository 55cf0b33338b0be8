-- 099_obsolete.sql: drops the functions of earlier schemas that nothing calls any more. It comes last,
-- because the functions that running brokers call need them until they have been replaced.
DROP FUNCTION IF EXISTS
    queen._append, queen._other_form, queen._claim, queen._claim_many, queen._leased, queen._policy,
    queen._scan_and_claim, queen._wire, queen.log_pop_specific_v1,
    queen.log_pop_wildcard_wire_v1, queen.log_pop_discover_wire_v1;

-- @
SELECT queen._keep_only(ARRAY[
    '_subscription(text, text)', '_register_group(uuid, uuid, text, text, timestamptz, boolean)']);
