-- The clock, and small functions that several subjects share.

-- The only source of time. A test replaces it; the planner inlines it.
CREATE OR REPLACE FUNCTION queen._clock() RETURNS timestamptz
LANGUAGE sql VOLATILE PARALLEL SAFE AS $$ SELECT clock_timestamp() $$;

-- Makes the commit of this transaction wait for the synchronous standby even if it changes no row.
-- After a cancelled replication wait, a row is visible that the standby does not have. A retry that
-- finds such a row calls this before it reports success. setval() writes WAL and assigns a
-- transaction id, and leaves no dead row. Always returns true.
CREATE OR REPLACE FUNCTION queen._await_replication() RETURNS boolean
LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('synchronous_standby_names') = '' THEN true
                ELSE setval('queen.replication_barrier', 1) = 1 END
$$;

-- The readiness probe. It fails or waits whenever every push would, and it changes no row.
CREATE OR REPLACE FUNCTION queen.check_writable_v1() RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('transaction_read_only')::boolean THEN
        RAISE read_only_sql_transaction USING MESSAGE = 'the database is read-only';
    END IF;
    LOCK TABLE queen.queues, queen.log_partitions, queen.log_consumers, queen.log_segments,
               queen.log_txns IN ROW EXCLUSIVE MODE;
    RETURN queen._await_replication();
END $$;

-- Formats a time for the results of messaging functions: UTC with microseconds.
CREATE OR REPLACE FUNCTION queen._iso(p_at timestamptz) RETURNS text
LANGUAGE sql STABLE PARALLEL SAFE AS $$
    SELECT to_char(p_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')
$$;

-- Formats a time for administrative JSON: UTC with milliseconds.
CREATE OR REPLACE FUNCTION queen._iso_ms(p_at timestamptz) RETURNS text
LANGUAGE sql STABLE PARALLEL SAFE AS $$
    SELECT to_char(p_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
$$;

-- The hashes of a sidecar row: idx from zero, h of 16 bytes.
CREATE OR REPLACE FUNCTION queen.log_unnest_hashes(p_hashes bytea)
RETURNS TABLE (idx integer, h bytea)
LANGUAGE sql IMMUTABLE PARALLEL SAFE ROWS 100 AS $$
    SELECT i, substring(p_hashes FROM i * 16 + 1 FOR 16)
    FROM generate_series(0, octet_length(p_hashes) / 16 - 1) AS i
$$;

-- The labels of a queue that was not configured: the first two parts of its dotted name.
CREATE OR REPLACE FUNCTION queen._labels(p_name text, OUT namespace text, OUT task text)
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT split_part(p_name, '.', 1), split_part(p_name, '.', 2)
$$;

-- Key of the lock that whoever creates a queue holds: pushes and configure wait for it, a pop that
-- does not get it leaves. So no pop ever waits for another's insert of the same queue.
CREATE OR REPLACE FUNCTION queen._queue_lock(p_tenant uuid, p_name text) RETURNS bigint
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT hashtextextended(p_tenant::text || '/' || p_name, 41)
$$;

-- A recent transaction id with its epoch, so that two can be compared.
CREATE OR REPLACE FUNCTION queen._full_xid(p_xid xid) RETURNS bigint
LANGUAGE sql STABLE STRICT AS $$
    SELECT s.next + ((p_xid::text::bigint - s.next + 2147483648) & 4294967295) - 2147483648
    FROM (SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint AS next) s
$$;

-- Where a paged command continues, as the text that clients pass back.
CREATE OR REPLACE FUNCTION queen._page_cursor(VARIADIC p_keys text[]) RETURNS text
LANGUAGE sql STABLE AS $$ SELECT encode(convert_to(array_to_string(p_keys, E'\n'), 'UTF8'), 'hex') $$;

-- The keys of such a cursor, which must have the types p_types. Null for the first page.
CREATE OR REPLACE FUNCTION queen._page_keys(p_cursor text, VARIADIC p_types regtype[]) RETURNS text[]
LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
    v_keys text[];
BEGIN
    v_keys := string_to_array(convert_from(decode(p_cursor, 'hex'), 'UTF8'), E'\n');
    IF cardinality(v_keys) <> cardinality(p_types) THEN
        RAISE data_exception;
    END IF;
    FOR i IN 1..cardinality(v_keys) LOOP
        EXECUTE format('SELECT %L::%s', v_keys[i], p_types[i]);
    END LOOP;
    RETURN v_keys;
EXCEPTION WHEN data_exception THEN
    RAISE EXCEPTION 'after must be the next value of a previous response' USING ERRCODE = 'QARG0';
END $$;

-- A null filter selects every name, and an empty one selects a missing name.
CREATE OR REPLACE FUNCTION queen._selects_name(p_wanted text, p_name text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_wanted IS NULL OR p_wanted = coalesce(p_name, '') $$;

-- Whether the last failure of a message is among those selected.
CREATE OR REPLACE FUNCTION queen._selects_failure(s queen.selection_v2, p_task text, p_error_type text, p_error text)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._selects_name(s.task, p_task) AND queen._selects_name(s.error_type, p_error_type)
           AND (s.error IS NULL OR strpos(coalesce(p_error, ''), s.error) > 0)
           AND (s.error_place IS NULL OR s.error_place = coalesce(queen._error_place(p_error), ''))
$$;

-- How many rows one page of a selection examines. Searching the errors costs several times as much.
CREATE OR REPLACE FUNCTION queen._page_budget(s queen.selection_v2) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN s.error IS NULL AND s.error_place IS NULL THEN 10000 ELSE 2000 END $$;
