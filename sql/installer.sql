-- The record of what is installed, and the functions that migrations and the installer call. The
-- installer runs this file first whenever it has something to install.
DO $$
BEGIN
    IF to_regclass('queen.migrations') IS NOT NULL THEN
        RETURN;
    END IF;
    CREATE TABLE queen.migrations (
        name       text NOT NULL,
        step       integer NOT NULL,
        applied_at timestamptz NOT NULL DEFAULT now(),
        PRIMARY KEY (name, step)
    );
    CREATE TABLE queen.function_revision (
        only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
        revision bigint NOT NULL,
        checksum text NOT NULL,
        names    text[] NOT NULL  -- of the functions that this revision installed
    );
    -- A broker that may not change the schema still checks that it is current.
    GRANT SELECT ON queen.migrations, queen.function_revision TO PUBLIC;
END $$;

-- The tables, sequences and functions that exist. Null if no other role has access to the messages,
-- which is the usual case: there is then nothing to grant.
CREATE OR REPLACE FUNCTION queen._schema_objects() RETURNS oid[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM FROM pg_class m, aclexplode(coalesce(m.relacl, acldefault('r', m.relowner))) a
    WHERE m.oid = to_regclass('queen.log_segments') AND pg_get_userbyid(a.grantee) <> current_user;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    RETURN ARRAY(SELECT oid FROM pg_class WHERE relnamespace = 'queen'::regnamespace
                 UNION ALL
                 SELECT oid FROM pg_proc WHERE pronamespace = 'queen'::regnamespace);
END $$;

-- Gives each role the access to new objects that it has to the messages. Brokers and backups that
-- run as another role than the owner then keep working after an upgrade.
CREATE OR REPLACE FUNCTION queen._grant_new_objects(p_known oid[]) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    v_grant text;
BEGIN
    FOR v_grant IN
        SELECT DISTINCT format('GRANT %s ON %s TO %s', o.privilege, o.object,
                               coalesce(nullif(a.grantee, 0)::regrole::text, 'PUBLIC'))
        FROM pg_class m, aclexplode(coalesce(m.relacl, acldefault('r', m.relowner))) a,
             LATERAL (SELECT a.privilege_type, 'TABLE ' || c.oid::regclass, c.relowner
                      FROM pg_class c
                      WHERE c.relnamespace = m.relnamespace AND c.oid <> ALL (p_known)
                        AND (c.relkind IN ('r', 'p', 'v')
                             OR c.relkind = 'S' AND a.privilege_type = 'SELECT')
                      UNION ALL
                      SELECT 'USAGE, UPDATE', 'SEQUENCE ' || c.oid::regclass, c.relowner
                      FROM pg_class c
                      WHERE c.relnamespace = m.relnamespace AND c.oid <> ALL (p_known)
                        AND c.relkind = 'S' AND a.privilege_type = 'INSERT'
                      UNION ALL
                      SELECT 'EXECUTE', 'FUNCTION ' || p.oid::regprocedure, p.proowner
                      FROM pg_proc p
                      WHERE p.pronamespace = m.relnamespace AND p.oid <> ALL (p_known)
                        AND a.privilege_type = 'INSERT') o (privilege, object, owner)
        WHERE m.oid = to_regclass('queen.log_segments') AND a.grantee <> o.owner
    LOOP
        EXECUTE v_grant;
    END LOOP;
END $$;

-- Applies one step of a migration and records it. The setting fixes how the catalog prints names.
CREATE OR REPLACE FUNCTION queen._migrate(p_name text, p_step integer, p_sql text) RETURNS void
LANGUAGE plpgsql SET quote_all_identifiers = off AS $$
DECLARE
    v_known oid[] := queen._schema_objects();
BEGIN
    INSERT INTO queen.migrations (name, step) VALUES (p_name, p_step);
    EXECUTE p_sql;
    PERFORM queen._grant_new_objects(v_known);
END $$;

-- Replaces the functions with those that p_sql defines. Other signatures of the same names, and the
-- functions that only the previous revision had, are retired: a statement that is running may still
-- call them. One that would make calls ambiguous is dropped at once. Functions that an operator added
-- under other names stay.
--
-- Bodies are not checked here, so their order does not matter. The tests check them.
CREATE OR REPLACE FUNCTION queen._install_functions(p_revision bigint, p_checksum text, p_sql text)
RETURNS void
LANGUAGE plpgsql SET check_function_bodies = off SET quote_all_identifiers = off AS $$
DECLARE
    v_known      oid[] := queen._schema_objects();
    v_old        text[] := ARRAY(SELECT p.oid || '/' || p.xmin FROM pg_proc p
                                 WHERE p.pronamespace = 'queen'::regnamespace);
    v_names      text[] := '{}';
    v_name       text;
    v_definition text;
BEGIN
    FOREACH v_definition IN ARRAY regexp_split_to_array(p_sql, E'\\n(?=CREATE )') LOOP
        v_name := substring(v_definition FROM E'^CREATE OR REPLACE FUNCTION queen\\.(\\w+)');
        v_names := v_names || v_name;
        BEGIN
            EXECUTE v_definition;
        EXCEPTION WHEN invalid_function_definition THEN  -- a new result type or argument name
            PERFORM queen._drop_old_functions(ARRAY[v_name], v_old);
            EXECUTE v_definition;
        END;
    END LOOP;
    -- Only SQL calls an internal function, and the types of its rows select one signature.
    PERFORM queen._drop_old_functions(ARRAY(
        SELECT p.proname::text FROM pg_proc p,
             LATERAL (SELECT array_agg(t.oid ORDER BY t.oid) AS row_types FROM pg_type t
                      WHERE starts_with(p.proname, '_') AND t.oid = ANY (p.proargtypes)
                        AND t.typnamespace = p.pronamespace) a
        WHERE p.pronamespace = 'queen'::regnamespace AND p.proname = ANY (v_names)
        GROUP BY 1 HAVING max(p.pronargdefaults) > 0 OR count(*) > count(DISTINCT (p.pronargs, a.row_types))), v_old);
    FOR v_definition IN
        SELECT format('COMMENT ON FUNCTION %s IS %L', p.oid::regprocedure, 'retired ' || p.xmin) FROM pg_proc p
        WHERE p.pronamespace = 'queen'::regnamespace AND p.oid || '/' || p.xmin = ANY (v_old)
          AND p.proname = ANY (v_names || (SELECT r.names FROM queen.function_revision r))
    LOOP
        EXECUTE v_definition;
    END LOOP;
    PERFORM queen._grant_new_objects(v_known);
    DELETE FROM queen.function_revision;
    INSERT INTO queen.function_revision
    VALUES (true, p_revision, p_checksum, array_remove(v_names, NULL));
END $$;

-- Drops the functions with these names whose catalog row is still one of the versions p_old.
CREATE OR REPLACE FUNCTION queen._drop_old_functions(p_names text[], p_old text[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_function regprocedure;
BEGIN
    FOR v_function IN SELECT p.oid FROM pg_proc p
                      WHERE p.pronamespace = 'queen'::regnamespace AND p.proname = ANY (p_names)
                        AND p.oid || '/' || p.xmin = ANY (p_old) LOOP
        EXECUTE format('DROP FUNCTION %s', v_function);
    END LOOP;
END $$;

-- Drops the retired functions, once the statements that were running have ended or p_wait has passed.
CREATE OR REPLACE FUNCTION queen._drop_retired_functions(p_wait interval) RETURNS void
LANGUAGE plpgsql SET quote_all_identifiers = off AS $$
DECLARE
    v_retired record;
BEGIN
    SELECT array_agg(p.proname::text) AS names, array_agg(p.oid || '/' || p.xmin) AS versions INTO v_retired
    FROM pg_proc p
    WHERE p.pronamespace = 'queen'::regnamespace AND obj_description(p.oid, 'pg_proc') = 'retired ' || p.xmin;
    WHILE v_retired.names IS NOT NULL AND clock_timestamp() < now() + p_wait AND EXISTS (
              SELECT FROM pg_stat_activity a
              WHERE a.datname = current_database() AND a.pid <> pg_backend_pid() AND a.backend_type = 'client backend'
                AND a.state = 'active' AND a.query_start < now()) LOOP
        PERFORM pg_sleep(0.02), pg_stat_clear_snapshot();
    END LOOP;
    PERFORM queen._drop_old_functions(v_retired.names, v_retired.versions);
END $$;

-- Drops what an interrupted CREATE INDEX CONCURRENTLY left behind, so that it is built again.
CREATE OR REPLACE FUNCTION queen._drop_invalid_index(p_name text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF (SELECT NOT i.indisvalid FROM pg_index i
        WHERE i.indexrelid = to_regclass('queen.' || nullif(p_name, ''))) THEN
        EXECUTE format('DROP INDEX queen.%I', p_name);
    END IF;
END $$;

-- The next three functions serve the migrations that also run on schemas 1 to 4. They take no lock
-- when there is nothing to change, unlike ALTER TABLE with IF NOT EXISTS.
CREATE OR REPLACE FUNCTION queen._add_column(p_table regclass, p_column name, p_type text)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT 1 FROM pg_attribute a
                   WHERE a.attrelid = p_table AND a.attname = p_column AND NOT a.attisdropped) THEN
        EXECUTE format('ALTER TABLE %s ADD COLUMN %I %s', p_table, p_column, p_type);
    END IF;
END $$;

CREATE OR REPLACE FUNCTION queen._storage(p_table regclass, p_options text[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_toast oid := (SELECT c.reltoastrelid FROM pg_class c WHERE c.oid = p_table);
    v_has   text[] := (SELECT coalesce(c.reloptions, '{}') FROM pg_class c WHERE c.oid = p_table)
        || coalesce((SELECT array_agg('toast.' || o)
                     FROM pg_class c, unnest(c.reloptions) o WHERE c.oid = v_toast), '{}');
BEGIN
    IF NOT p_options <@ v_has THEN
        EXECUTE format('ALTER TABLE %s SET (%s)', p_table, array_to_string(p_options, ', '));
    END IF;
END $$;

-- A table without a primary key needs this. Otherwise its updates and deletes fail as soon as a
-- publication includes it, as one that is created FOR ALL TABLES does.
CREATE OR REPLACE FUNCTION queen._replicate_without_key(p_table regclass) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF (SELECT c.relreplident <> 'f' FROM pg_class c WHERE c.oid = p_table) THEN
        EXECUTE format('ALTER TABLE %s REPLICA IDENTITY FULL', p_table);
    END IF;
END $$;
