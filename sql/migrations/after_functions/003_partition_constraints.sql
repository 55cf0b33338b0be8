-- Drops the unique constraints that log_partitions had up to schema 3. The functions of those
-- schemas need them.

-- Points the foreign keys at log_partition_keys.
DO $$
DECLARE
    v_until timestamptz := clock_timestamp() + interval '2 s';
    v_key   record;
BEGIN
    -- Pops and acks lock these tables in opposite orders. Giving up long before deadlock_timeout
    -- makes this statement lose such a conflict, and not a client's request.
    LOOP
        BEGIN
            FOR v_key IN
                SELECT c.conrelid::regclass AS referrer, c.conname, pg_get_constraintdef(c.oid) AS rule
                FROM pg_constraint c WHERE c.confrelid = 'queen.log_partitions'::regclass
            LOOP
                LOCK TABLE queen.log_partitions;
                PERFORM set_config('lock_timeout', '20ms', true);
                EXECUTE format('ALTER TABLE %s DROP CONSTRAINT %2$I, ADD CONSTRAINT %2$I %3$s NOT VALID',
                               v_key.referrer, v_key.conname,
                               replace(v_key.rule, 'log_partitions(', 'log_partition_keys('));
            END LOOP;
            RETURN;
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() > v_until THEN
                RAISE;  -- the installer pauses and tries again
            END IF;
        END;
    END LOOP;
END $$;

-- @
-- Validation in its own transaction blocks no traffic.
DO $$
DECLARE
    v_key record;
BEGIN
    FOR v_key IN SELECT c.conrelid::regclass AS referrer, c.conname FROM pg_constraint c
                 WHERE 'queen.log_partition_keys'::regclass IN (c.conrelid, c.confrelid)
                   AND NOT c.convalidated LOOP
        EXECUTE format('ALTER TABLE %s VALIDATE CONSTRAINT %I', v_key.referrer, v_key.conname);
    END LOOP;
END $$;

-- @
DO $$
BEGIN
    PERFORM queen._replicate_without_key('queen.log_partitions');
    IF to_regclass('queen.log_partitions_pkey') IS NOT NULL THEN
        ALTER TABLE queen.log_partitions DROP CONSTRAINT log_partitions_pkey,
                                         DROP CONSTRAINT log_partitions_queue_id_name_key;
    END IF;
END $$;
