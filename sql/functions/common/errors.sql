-- The errors that consumers report.
--
-- In a queue that may hold encrypted messages, the broker encrypts them. Such an error is stored in the same columns,
-- and each of its fields follows a U+0001:
--
--   encrypted  this word
--   place      in plaintext
--   text       a keyed digest, so that equal errors can be grouped
--   head       the same of _error_head
--   signature  the same of _error_signature
--   envelope   the text, in the format of a payload

CREATE OR REPLACE FUNCTION queen._is_encrypted_error(p_error text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT left(p_error, 11) = E'\001encrypted\001' $$;

CREATE OR REPLACE FUNCTION queen._error_field(p_error text, p_field text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT split_part(left(p_error, 120), chr(1), 2 + array_position('{place,text,head,signature}'::text[], p_field))
$$;

-- The part of an error that is kept. A traceback names its cause at the start or at the end.
CREATE OR REPLACE FUNCTION queen._shortened_error(p_error text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN length(p_error) <= 4096 OR queen._is_encrypted_error(p_error) THEN p_error
                ELSE left(p_error, 2045) || E'\n...\n' || right(p_error, 2046) END
$$;

-- Up to p_length characters of an error. Only the broker could cut an encrypted one.
CREATE OR REPLACE FUNCTION queen._error_head(p_error text, p_length integer DEFAULT 200) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN queen._is_encrypted_error(p_error) THEN p_error ELSE left(p_error, p_length) END
$$;

-- An error text without its ids, dates and numbers, so that similar errors compare equal.
CREATE OR REPLACE FUNCTION queen._error_signature(p_error text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT left(regexp_replace(regexp_replace(regexp_replace(left(coalesce(p_error, ''), 1000),
        E'[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\\m[0-9a-f]{16,}\\M', '<id>', 'gi'),
        E'\\d{4}-\\d\\d-\\d\\d([T ]\\d\\d:\\d\\d(:\\d\\d(\\.\\d+)?)?(Z|[+-]\\d\\d:?\\d\\d)?)?', '<date>', 'g'),
        E'\\d+(\\.\\d+)?', '<n>', 'g'), 120)
$$;

-- The innermost frame of the application, or of a library if the application has none. It is `tasks.py:12`, or with a
-- column `tasks.js:12:9`, because a bundle may have only one line. The directory is left out, since it can differ
-- between workers. Null without a stack trace.
CREATE OR REPLACE FUNCTION queen._error_place(p_error text) RETURNS text
LANGUAGE plpgsql IMMUTABLE STRICT AS $$
DECLARE
    c_library CONSTANT text[] := '{%/site-packages/%, %/dist-packages/%, %/lib/python3%, %/queen_broker/%, <%,
                                   %/node_modules/%, node:%, %(node:%, % node:%}';
    v_frames  text[] := string_to_array(p_error, '  File "');
    v_python  boolean := cardinality(v_frames) > 1;
    v_frame   text;
    v_library boolean;
    v_found   text;
BEGIN
    IF queen._is_encrypted_error(p_error) THEN
        RETURN nullif(queen._error_field(p_error, 'place'), '');
    ELSIF NOT v_python THEN
        v_frames := string_to_array(p_error, E'\n    at ');
    END IF;
    FOR i IN 2 .. cardinality(v_frames) LOOP
        -- Python prints the innermost frame last.
        v_frame := split_part(v_frames[CASE WHEN v_python THEN cardinality(v_frames) + 2 - i ELSE i END], E'\n', 1);
        v_frame := replace(CASE WHEN v_python THEN replace(split_part(v_frame, ', in ', 1), '", line ', ':')
                                ELSE rtrim(v_frame, E') {\r') END, E'\\', '/');
        v_library := v_frame LIKE ANY (c_library);
        CONTINUE WHEN v_library AND v_found IS NOT NULL OR v_frame COLLATE "C" !~ '^[^[:cntrl:]]+:[0-9]+$';
        v_found := v_frame;
        EXIT WHEN NOT v_library;
    END LOOP;
    RETURN right(split_part(split_part(v_found, '/', -1), ' (', -1), 63);  -- a filter has at most 255 bytes
END $$;

-- Whether an error contains a text. The broker appends to p_text the digests of the encrypted errors that do, each after
-- a U+0001.
CREATE OR REPLACE FUNCTION queen._error_contains(p_error text, p_text text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN queen._is_encrypted_error(p_error)
                THEN strpos(p_text, chr(1) || queen._error_field(p_error, 'text'))
                ELSE strpos(coalesce(p_error, ''), split_part(left(p_text, 256), chr(1), 1)) END > 0
$$;

-- What the broker needs to encrypt those of some errors whose partitions may hold encrypted messages. The arrays are
-- parallel.
CREATE OR REPLACE FUNCTION queen.errors_to_encrypt(p_pids uuid[], p_errors text[])
RETURNS TABLE (n bigint, kept text, place text, head text, signature text)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT u.n, queen._shortened_error(u.error), coalesce(queen._error_place(u.error), ''), queen._error_head(u.error),
           queen._error_signature(u.error)
    FROM unnest(p_pids, p_errors) WITH ORDINALITY AS u (pid, error, n)
    WHERE (SELECT (SELECT q.has_ciphertext FROM queen.queues q WHERE q.id = k.queue_id)
           FROM queen.log_partition_keys k WHERE k.id = u.pid);
END $$;
