-- The key-value store. The broker validates all arguments.
--
-- A row lock cannot protect a key that does not exist, so every write and check takes an advisory
-- lock instead. These locks come last in the lock order. The time is read and versions are drawn
-- only after they are granted, so a key's versions increase in commit order.

-- The kill switch. It is separate from read_switches_v1, whose result type a rolling upgrade must not change.
CREATE OR REPLACE FUNCTION queen.kv_enabled_v1() RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT NOT EXISTS (SELECT FROM queen.system_state s
                       WHERE s.key = 'kv_enabled' AND s.value -> 'enabled' = 'false')
$$;

-- Keys share 1,024 advisory locks, so large calls cannot exhaust the server's lock table. All slots
-- of a named lock (NAME#SLOT) have the same stripe.
CREATE OR REPLACE FUNCTION queen._kv_stripe(p_tenant uuid, p_ns text, p_key text) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$
    SELECT (uuid_hash(p_tenant) # hashtext(p_ns || '/' ||
            CASE WHEN p_ns = 'queen-locks' THEN split_part(p_key, '#', 1) ELSE p_key END)) & 1023
$$;

-- A restore, a promotion or a snapshot can set kv_version back, and logical replication does not
-- copy it. Each session therefore raises it to the time in microseconds before its first write.
-- Versions are drawn more slowly than that, so this exceeds all that any copy has issued. If the
-- clock goes back, the sequence stays where it is.
--
-- It runs as its owner, because a broker's role may have only USAGE on the sequence.
CREATE OR REPLACE FUNCTION queen._kv_raise_version() RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    -- Other sessions may draw this many versions between the check and setval.
    c_margin CONSTANT bigint := 100000;
    v_floor  bigint;
BEGIN
    PERFORM pg_advisory_xact_lock(queen._lock_number('kv'), -1);
    v_floor := least(extract(epoch FROM queen._clock()) * 1000000, 8e15);
    PERFORM setval('queen.kv_version', v_floor) FROM queen.kv_version s
    WHERE s.last_value < v_floor - c_margin;
    RAISE SQLSTATE 'QKV00'; -- releases the lock; setval is not rolled back
EXCEPTION WHEN SQLSTATE 'QKV00' THEN
    NULL;
END $$;

-- Locks the stripes until commit. Returns the time at which all of them were granted.
CREATE OR REPLACE FUNCTION queen._kv_lock(p_stripes integer[]) RETURNS timestamptz
LANGUAGE plpgsql SET lock_timeout = '5s' AS $$
DECLARE
    v_sequence text := 'queen.kv_version'::regclass::oid; -- a restore creates a new one
BEGIN
    IF cardinality(p_stripes) > 0
       AND current_setting('queen.kv_version_raised', true) IS DISTINCT FROM v_sequence THEN
        PERFORM queen._kv_raise_version(), set_config('queen.kv_version_raised', v_sequence, false);
    END IF;
    PERFORM pg_advisory_xact_lock(queen._lock_number('kv'), s.stripe)
    FROM (SELECT DISTINCT unnest(p_stripes) AS stripe ORDER BY 1) s;
    RETURN queen._clock();
END $$;

-- A lifetime of 0 means forever.
CREATE OR REPLACE FUNCTION queen._kv_expiry(p_now timestamptz, p_seconds bigint) RETURNS timestamptz
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_seconds = 0 THEN 'infinity' ELSE p_now + make_interval(secs => p_seconds) END
$$;

-- A time as a JSON value.
CREATE OR REPLACE FUNCTION queen._kv_time(p_at timestamptz) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_at = 'infinity' THEN 'null'
                ELSE '"' || rtrim(rtrim(queen._iso(p_at), '0Z'), '.') || '+00:00"' END
$$;

-- The JSON members that describe an entry in the result of a read.
CREATE OR REPLACE FUNCTION queen._kv_members(p_row queen.kv, p_keys_only boolean) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT format('"key":%s%s,"version":%s,"expiresAt":%s,"updatedAt":%s', to_json(p_row.key),
                  CASE WHEN NOT p_keys_only THEN ',"value":' || p_row.value END, p_row.version,
                  queen._kv_time(p_row.expires_at), queen._kv_time(p_row.updated_at))
$$;

-- The same for the administrative list, which has another time format.
CREATE OR REPLACE FUNCTION queen._kv_list_members(
    p_row queen.kv, p_keys_only boolean, p_now timestamptz) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT format('"key":%s%s,"version":%s,"expiresAt":%s,"updatedAt":"%s","expired":%s',
                  to_json(p_row.key), CASE WHEN NOT p_keys_only THEN ',"value":' || p_row.value END,
                  p_row.version, coalesce('"' || queen._iso(p_row.expires_at) || '"', 'null'),
                  queen._iso(p_row.updated_at), to_json(p_row.expires_at <= p_now))
$$;

-- Stores one entry and returns its new version. The caller holds the key's stripe.
CREATE OR REPLACE FUNCTION queen._kv_store(
    p_tenant uuid, p_ns text, p_key text, p_value text, p_expires timestamptz, p_now timestamptz)
RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_version bigint := nextval('queen.kv_version');
BEGIN
    INSERT INTO queen.kv (tenant_id, namespace, key, value, version, expires_at, updated_at)
    VALUES (p_tenant, p_ns, p_key, p_value, v_version, p_expires, p_now)
    ON CONFLICT (tenant_id, namespace, key) DO UPDATE
    SET value = p_value, version = v_version, expires_at = p_expires, updated_at = p_now;
    RETURN v_version;
END $$;

-- Unconditional puts of any number of requests. Returns their versions in input order. If a key
-- appears several times, each put gets a version and the last one is stored.
CREATE OR REPLACE FUNCTION queen.kv_put_multi_v1(
    p_tenants uuid[], p_namespaces text[], p_keys text[], p_values text[], p_ttls bigint[])
RETURNS bigint[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now      timestamptz;
    v_versions bigint[];
BEGIN
    PERFORM queen._reject_frozen(p_tenants);
    v_now := queen._kv_lock(ARRAY(SELECT queen._kv_stripe(u.tenant, u.ns, u.key)
                                  FROM unnest(p_tenants, p_namespaces, p_keys) u (tenant, ns, key)));
    v_versions := ARRAY(SELECT nextval('queen.kv_version') FROM unnest(p_ttls));
    INSERT INTO queen.kv (tenant_id, namespace, key, value, version, expires_at, updated_at)
    SELECT DISTINCT ON (1, 2, 3) u.tenant, u.ns COLLATE "C", u.key COLLATE "C", u.value, u.version,
           queen._kv_expiry(v_now, u.ttl), v_now
    FROM unnest(p_tenants, p_namespaces, p_keys, p_values, p_ttls, v_versions)
         u (tenant, ns, key, value, ttl, version)
    ORDER BY 1, 2, 3, u.version DESC
    ON CONFLICT (tenant_id, namespace, key) DO UPDATE
    SET value = excluded.value, version = excluded.version, expires_at = excluded.expires_at,
        updated_at = excluded.updated_at;
    RETURN v_versions;
END $$;

-- Stores the keys that do not exist, for any number of requests. Returns the value that each key has afterwards, in
-- input order. Of several claims of a key, the first wins.
CREATE OR REPLACE FUNCTION queen.kv_claim_v1(p_claims queen.key_claim[]) RETURNS text[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    v_now timestamptz := queen._kv_lock(ARRAY(SELECT queen._kv_stripe(c.tenant, c.ns, c.key)
                                              FROM unnest(p_claims) c));
BEGIN
    PERFORM queen._reject_frozen(ARRAY(SELECT c.tenant FROM unnest(p_claims) c));
    INSERT INTO queen.kv AS k (tenant_id, namespace, key, value, version, expires_at, updated_at)
    SELECT DISTINCT ON (1, 2, 3) c.tenant, c.ns COLLATE "C", c.key COLLATE "C", c.value,
           nextval('queen.kv_version'), queen._kv_expiry(v_now, c.ttl), v_now
    FROM unnest(p_claims) WITH ORDINALITY c ORDER BY 1, 2, 3, c.ordinality
    ON CONFLICT (tenant_id, namespace, key) DO UPDATE
    SET value = excluded.value, version = excluded.version, expires_at = excluded.expires_at, updated_at = v_now
    WHERE k.expires_at <= v_now;
    RETURN ARRAY(SELECT (SELECT k.value FROM queen.kv k
                         WHERE k.tenant_id = c.tenant AND k.namespace = c.ns AND k.key = c.key)
                 FROM unnest(p_claims) c);
END $$;

-- Runs a put, putIfAbsent, delete, incr or check. p_row is the live entry, or null.
-- o_reason is null if the operation was applied; o_value is null only for a check that holds.
CREATE OR REPLACE FUNCTION queen._kv_write(
    p_tenant uuid, p_op jsonb, p_row queen.kv, p_now timestamptz,
    OUT o_reason text, OUT o_value text, OUT o_version bigint)
LANGUAGE plpgsql AS $$
DECLARE
    v_expect  bigint := p_op ->> 'expect';
    v_expires timestamptz := queen._kv_expiry(p_now, (p_op ->> 'ttl')::bigint);
    v_sum     numeric;
BEGIN
    PERFORM queen._reject_frozen(ARRAY[p_tenant]);
    o_value := coalesce(p_row.value, 'null');
    o_version := coalesce(p_row.version, 0);
    IF v_expect <> o_version THEN
        o_reason := CASE WHEN v_expect = 0 THEN 'exists' WHEN o_version = 0 THEN 'absent'
                         ELSE 'version' END;
        RETURN;
    END IF;

    CASE p_op ->> 'op'
    WHEN 'check' THEN
        o_value := NULL;
        RETURN;
    WHEN 'delete' THEN
        IF o_version > 0 THEN
            DELETE FROM queen.kv k
            WHERE k.tenant_id = p_tenant AND k.namespace = p_row.namespace AND k.key = p_row.key;
        ELSIF v_expect IS NULL THEN
            o_reason := 'absent';
        END IF;
        RETURN;
    WHEN 'incr' THEN
        o_value := coalesce(p_row.value, '0');
        -- The bounds on length and exponent keep the cast from overflowing.
        IF octet_length(o_value) > 4096 OR o_value !~ '^-?[0-9.]+([eE][-+]?[0-9]{1,3})?$' THEN
            o_reason := 'type';
            o_value := '0';
            RETURN;
        END IF;
        v_sum := o_value::numeric + (p_op ->> 'delta')::numeric;
        IF v_sum < (p_op ->> 'min')::numeric OR v_sum > (p_op ->> 'max')::numeric THEN
            o_reason := 'limit';
            RETURN;
        END IF;
        o_value := trim_scale(v_sum);
        v_expires := coalesce(p_row.expires_at, v_expires);
    WHEN 'put', 'putIfAbsent' THEN
        o_value := p_op ->> 'value';
    END CASE;
    o_version := queen._kv_store(p_tenant, p_op ->> 'ns', p_op ->> 'key', o_value, v_expires, p_now);
END $$;

-- A call stops adding rows once it has read this many bytes of values.
CREATE OR REPLACE FUNCTION queen._kv_read_limit() RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT 4 * 1024 * 1024::bigint $$;

-- Runs a getMany in one snapshot. p_bytes counts the bytes of values that the call has read.
CREATE OR REPLACE FUNCTION queen._kv_get_many(
    p_tenant uuid, p_op jsonb, p_now timestamptz, INOUT p_bytes bigint, OUT o_members text)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_key   text;
    v_row   queen.kv;
    v_rows  text[] := '{}';
    v_found text[] := '{}';
BEGIN
    FOR v_key IN
        SELECT DISTINCT e COLLATE "C" FROM jsonb_array_elements_text(p_op -> 'keys') e ORDER BY 1
    LOOP
        SELECT * INTO v_row FROM queen.kv k
        WHERE k.tenant_id = p_tenant AND k.namespace = p_op ->> 'ns' AND k.key = v_key
          AND k.expires_at > p_now;
        CONTINUE WHEN NOT FOUND;
        v_found := v_found || v_key;
        IF p_bytes < queen._kv_read_limit() THEN
            v_rows := v_rows || ('{' || queen._kv_members(v_row, false) || '}');
            p_bytes := p_bytes + octet_length(v_row.value);
        END IF;
    END LOOP;
    o_members := format(
        '"rows":[%s],"missing":%s,"truncated":%s', array_to_string(v_rows, ','),
        to_json(ARRAY(SELECT e FROM jsonb_array_elements_text(p_op -> 'keys') e
                      WHERE e NOT IN (SELECT unnest(v_found)))),
        to_json(cardinality(v_rows) < cardinality(v_found)));
END $$;

-- Reads a page for getPrefix or, with p_list, for the administrative list.
CREATE OR REPLACE FUNCTION queen._kv_page(
    p_tenant uuid, p_op jsonb, p_now timestamptz, p_list boolean, p_expired boolean,
    INOUT p_bytes bigint, OUT o_members text)
LANGUAGE plpgsql STABLE SET enable_sort = off AS $$
DECLARE
    v_prefix    text := coalesce(p_op ->> 'prefix', '');
    v_after     text := coalesce(p_op ->> 'after', '');
    v_limit     integer := p_op ->> 'limit';
    v_keys_only boolean := p_op ->> 'keysOnly';
    v_last      text := v_after;
    v_truncated boolean := false;
    v_row       queen.kv;
    v_rows      text[] := '{}';
BEGIN
    FOR v_row IN
        SELECT * FROM queen.kv k
        WHERE k.tenant_id = p_tenant AND k.namespace = p_op ->> 'ns'
          AND k.key >= v_prefix AND k.key > v_after
          -- The first key beyond the prefix ends the scan, even if it has expired.
          AND (p_expired OR k.expires_at > p_now OR NOT starts_with(k.key, v_prefix))
        ORDER BY k.key
        LIMIT v_limit + 1
    LOOP
        EXIT WHEN NOT starts_with(v_row.key, v_prefix);
        v_truncated := cardinality(v_rows) = v_limit
                       OR (NOT v_keys_only AND p_bytes >= queen._kv_read_limit());
        EXIT WHEN v_truncated;
        v_rows := v_rows || ('{' || CASE WHEN p_list
                                         THEN queen._kv_list_members(v_row, v_keys_only, p_now)
                                         ELSE queen._kv_members(v_row, v_keys_only) END || '}');
        v_last := v_row.key;
        IF NOT v_keys_only THEN
            p_bytes := p_bytes + octet_length(v_row.value);
        END IF;
    END LOOP;
    o_members := format('"rows":[%s],"truncated":%s,"nextAfter":%s', array_to_string(v_rows, ','),
                        to_json(v_truncated),
                        CASE WHEN v_truncated THEN to_json(v_last) ELSE 'null' END);
END $$;

-- Runs an array of operations, as core/broker/kv/kv_arguments.cpp encodes them. Returns one JSON object
-- per operation in input order, or null for a null array.
-- A failed required condition raises QKV00 with DETAIL {index, reason, version}. The key's value is in the field
-- COLUMN, which PostgreSQL never logs. It is in hex because the broker normalizes the white space of errors.
CREATE OR REPLACE FUNCTION queen.kv_apply_v2(p_tenant uuid, p_ops jsonb) RETURNS text[]
LANGUAGE plpgsql STRICT SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_results text[] := array_fill(''::text, ARRAY[jsonb_array_length(p_ops)]);
    v_bytes   bigint := 0;
    v_now     timestamptz;
    v_op      jsonb;
    v_n       integer;
    v_row     queen.kv;
    v_write   record;
    v_members text;
BEGIN
    v_now := queen._kv_lock(ARRAY(SELECT queen._kv_stripe(p_tenant, o ->> 'ns', o ->> 'key')
                                  FROM jsonb_array_elements(p_ops) o
                                  WHERE o ->> 'op' NOT IN ('get', 'getMany', 'getPrefix')));
    FOR v_op, v_n IN
        SELECT o, n FROM jsonb_array_elements(p_ops) WITH ORDINALITY e (o, n)
        ORDER BY CASE WHEN o ? 'key' THEN o ->> 'ns' END COLLATE "C" NULLS LAST,
                 (o ->> 'key') COLLATE "C", n
    LOOP
        SELECT * INTO v_row FROM queen.kv k
        WHERE k.tenant_id = p_tenant AND k.namespace = v_op ->> 'ns' AND k.key = v_op ->> 'key'
          AND k.expires_at > v_now;
        CASE v_op ->> 'op'
        WHEN 'get' THEN
            v_members := CASE WHEN FOUND THEN '"found":true,' || queen._kv_members(v_row, false)
                              ELSE format('"found":false,"key":%s', v_op -> 'key') END;
            v_bytes := v_bytes + coalesce(octet_length(v_row.value), 0);
        WHEN 'getMany' THEN
            SELECT * INTO v_bytes, v_members FROM queen._kv_get_many(p_tenant, v_op, v_now, v_bytes);
        WHEN 'getPrefix' THEN
            SELECT * INTO v_bytes, v_members
            FROM queen._kv_page(p_tenant, v_op, v_now, false, false, v_bytes);
        ELSE
            v_write := queen._kv_write(p_tenant, v_op, v_row, v_now);
            IF v_write.o_reason IS NOT NULL AND (v_op -> 'required')::boolean THEN
                RAISE EXCEPTION 'QKV: a required condition failed'
                    USING ERRCODE = 'QKV00', DETAIL = json_build_object(
                        'index', v_n - 1, 'reason', v_write.o_reason, 'version', v_write.o_version),
                          COLUMN = coalesce(encode(convert_to(v_write.o_value, 'UTF8'), 'hex'), '');
            END IF;
            v_members := format('"applied":%s%s,"key":%s%s,"version":%s',
                                to_json(v_write.o_reason IS NULL),
                                ',"reason":"' || v_write.o_reason || '"', v_op -> 'key',
                                ',"value":' || v_write.o_value, v_write.o_version);
        END CASE;
        v_results[v_n] := format('{"op":%s,%s}', v_op -> 'op', v_members);
    END LOOP;
    RETURN v_results;
END $$;

CREATE OR REPLACE FUNCTION queen.kv_list_v1(p_tenant uuid, p_op jsonb, p_expired boolean)
RETURNS text
LANGUAGE sql AS $$
    SELECT format('{%s,"bytes":%s}', p.o_members, p.p_bytes)
    FROM queen._kv_page(p_tenant, p_op, queen._clock(), true, p_expired, 0) p
$$;

-- The counts include expired keys that the sweep has not deleted yet.
CREATE OR REPLACE FUNCTION queen.kv_namespaces_v1(p_tenant uuid) RETURNS json
LANGUAGE sql STABLE AS $$
    SELECT to_json(ARRAY(SELECT n
                         FROM (SELECT k.namespace, count(*) AS keys FROM queen.kv k
                               WHERE k.tenant_id = p_tenant GROUP BY 1 ORDER BY 1) n))
$$;

-- Deletes up to p_limit expired keys and returns their number. It needs no stripes, because an
-- expired key already counts as missing.
CREATE OR REPLACE FUNCTION queen.kv_sweep_v1(p_limit integer) RETURNS bigint
LANGUAGE plpgsql SET enable_seqscan = off SET enable_sort = off AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_deleted bigint;
BEGIN
    DELETE FROM queen.kv
    WHERE ctid = ANY (ARRAY(SELECT k.ctid FROM queen.kv k
                            WHERE k.expires_at < 'infinity' AND k.expires_at <= v_now
                            ORDER BY k.expires_at LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_deleted = ROW_COUNT;
    RETURN v_deleted;
END $$;

CREATE OR REPLACE FUNCTION queen.kv_refresh_stats_v1() RETURNS void
LANGUAGE sql AS $$
    WITH counted AS (SELECT k.tenant_id, count(*), sum(octet_length(k.value))
                     FROM queen.kv k GROUP BY 1),
         emptied AS (DELETE FROM queen.kv_stats s
                     WHERE s.tenant_id NOT IN (SELECT c.tenant_id FROM counted c))
    INSERT INTO queen.kv_stats AS s (tenant_id, keys, bytes)
    SELECT * FROM counted ORDER BY 1
    ON CONFLICT (tenant_id) DO UPDATE SET keys = excluded.keys, bytes = excluded.bytes
    WHERE (s.keys, s.bytes) <> (excluded.keys, excluded.bytes)
$$;
