-- The clock, and small functions that several subjects share.

-- The only source of time. A test replaces it; the planner inlines it.
CREATE OR REPLACE FUNCTION queen._clock() RETURNS timestamptz
LANGUAGE sql VOLATILE PARALLEL SAFE AS $$ SELECT clock_timestamp() $$;

-- The name of the consumer group of pops that name none. The planner replaces a call with its value.
CREATE OR REPLACE FUNCTION queen._queue_mode() RETURNS text
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$ SELECT '__QUEUE_MODE__' $$;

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

-- The transaction id of a recurring timer's occurrence, which tells consumers when it was due.
CREATE OR REPLACE FUNCTION queen._occurrence_txn(p_series text, p_at timestamptz) RETURNS text
LANGUAGE sql STABLE AS $$ SELECT p_series || '@' || queen._iso_ms(p_at) $$;

-- The labels of a queue that was not configured: the first two parts of its dotted name.
CREATE OR REPLACE FUNCTION queen._labels(p_name text, OUT namespace text, OUT task text)
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT split_part(p_name, '.', 1), split_part(p_name, '.', 2)
$$;

-- A recent transaction id with its epoch, so that two can be compared.
CREATE OR REPLACE FUNCTION queen._full_xid(p_xid xid) RETURNS bigint
LANGUAGE sql STABLE STRICT AS $$
    SELECT s.next + ((p_xid::text::bigint - s.next + 2147483648) & 4294967295) - 2147483648
    FROM (SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint AS next) s
$$;

-- Whole seconds since p_then, none below zero: a clock that was set back is no lag.
CREATE OR REPLACE FUNCTION queen._seconds_since(p_then timestamptz, p_now timestamptz)
RETURNS bigint
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT greatest(floor(extract(epoch FROM p_now - p_then)), 0)::bigint
$$;
