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

-- Whether the last failure of a message is among those selected.
CREATE OR REPLACE FUNCTION queen._selects_failure(s queen.selection_v2, p_task text, p_error_type text, p_error text)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._selects_name(s.task, p_task) AND queen._selects_name(s.error_type, p_error_type)
           AND (s.error IS NULL OR queen._error_contains(p_error, s.error))
           AND (s.error_place IS NULL OR s.error_place = coalesce(queen._error_place(p_error), ''))
$$;

-- How many rows one page of a selection examines. Searching the errors costs several times as much.
CREATE OR REPLACE FUNCTION queen._page_budget(s queen.selection_v2) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN s.error IS NULL AND s.error_place IS NULL THEN 10000 ELSE 2000 END $$;

CREATE OR REPLACE FUNCTION queen._contains(p_name text, p_text text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_text IS NULL OR strpos(lower(p_name), lower(p_text)) > 0 $$;
