-- Keeps log_partition_keys in step with log_partitions. The trigger functions are defined here,
-- because the triggers must exist before the other functions are installed.

-- Skips the insert of a partition that exists, as ON CONFLICT DO NOTHING would, and waits for a
-- concurrent insert of the same name.
CREATE OR REPLACE FUNCTION queen._insert_partition_key() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    INSERT INTO queen.log_partition_keys VALUES (NEW.id, NEW.queue_id, NEW.name)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        -- A data-only restore loads the key before its partition.
        PERFORM FROM queen.log_partition_keys k
        WHERE k.id = NEW.id AND NOT EXISTS (SELECT FROM queen.log_partitions p WHERE p.id = NEW.id);
    END IF;
    RETURN CASE WHEN FOUND THEN NEW END;
END $$;

-- @
CREATE OR REPLACE FUNCTION queen._delete_partition_key() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    DELETE FROM queen.log_partition_keys k WHERE k.id = OLD.id;
    RETURN NULL;
END $$;

-- @
CREATE OR REPLACE FUNCTION queen._reject_partition_key_update() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
    RAISE feature_not_supported USING MESSAGE = 'the id, queue and name of a partition cannot change';
END $$;

-- @
-- Creates the triggers and the lookup indexes. An upgrade also copies the keys and the privileges,
-- during which pushes wait; after_functions/003_partition_constraints.sql completes it.
DO $$
DECLARE
    v_grant record;
BEGIN
    IF to_regclass('queen.log_partitions_id') IS NOT NULL THEN
        RETURN;
    END IF;
    LOCK TABLE queen.log_partitions IN SHARE ROW EXCLUSIVE MODE;
    INSERT INTO queen.log_partition_keys
    SELECT p.id, p.queue_id, p.name FROM queen.log_partitions p ORDER BY p.id;
    FOR v_grant IN SELECT a.*
                   FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a
                   WHERE c.oid = 'queen.log_partitions'::regclass LOOP
        EXECUTE format('GRANT %s ON queen.log_partition_keys TO %s', v_grant.privilege_type,
                       coalesce(nullif(v_grant.grantee, 0)::regrole::text, 'PUBLIC'));
    END LOOP;
    CREATE INDEX log_partitions_id ON queen.log_partitions (id);
    CREATE INDEX log_partitions_name ON queen.log_partitions (queue_id, name);

    CREATE TRIGGER insert_key BEFORE INSERT ON queen.log_partitions
        FOR EACH ROW EXECUTE FUNCTION queen._insert_partition_key();
    CREATE TRIGGER delete_key AFTER DELETE ON queen.log_partitions
        FOR EACH ROW EXECUTE FUNCTION queen._delete_partition_key();
    CREATE TRIGGER reject_key_update BEFORE UPDATE OF id, queue_id, name ON queen.log_partitions
        FOR EACH STATEMENT EXECUTE FUNCTION queen._reject_partition_key_update();
END $$;

-- @
-- Added after the copy, which would otherwise check it row by row.
DO $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_constraint c
                   WHERE c.conrelid = 'queen.log_partition_keys'::regclass AND c.contype = 'f') THEN
        LOCK TABLE queen.queues IN SHARE ROW EXCLUSIVE MODE;  -- first, as a push does
        ALTER TABLE queen.log_partition_keys
            ADD FOREIGN KEY (queue_id) REFERENCES queen.queues (id) ON DELETE CASCADE NOT VALID;
    END IF;
END $$;
