-- Overrides and weights name their keys with a pattern: a key, or a prefix followed by `*`.

CREATE OR REPLACE FUNCTION queen._is_prefix(p_pattern text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (right(p_pattern, 1) = '*') IS TRUE $$;

-- The key or prefix of a pattern.
CREATE OR REPLACE FUNCTION queen._key_of(p_pattern text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN queen._is_prefix(p_pattern) THEN left(p_pattern, -1) ELSE p_pattern END
$$;

CREATE OR REPLACE FUNCTION queen._pattern(p_stem text, p_prefix boolean) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT p_stem || CASE WHEN p_prefix THEN '*' ELSE '' END $$;

-- How many prefixes of one kind a queue may have. A claim may read them all.
CREATE OR REPLACE FUNCTION queen._max_prefixes() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 1000 $$;
