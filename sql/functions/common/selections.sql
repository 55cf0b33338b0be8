-- Filters and pages for the commands on many jobs or dead letters.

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
    IF NOT v_python THEN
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

CREATE OR REPLACE FUNCTION queen._contains(p_name text, p_text text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_text IS NULL OR strpos(lower(p_name), lower(p_text)) > 0 $$;
