-- Prints the schema for sql/schema.sql. Unlike pg_dump's output, the text does not depend on the
-- version of the client. $1 sorts columns by name, because their order depends on a table's history.
-- $2 is the text of the migrations. A column gets its COMMENT, or else the comment at the end of the line
-- that defines it there. Without $2, the text has no comments.
-- A rule id at the end of a comment is left out.
WITH source AS (
    SELECT l.*, count(*) FILTER (WHERE l.line ~ '^[A-Z]') OVER (ORDER BY l.n) AS statement
    FROM regexp_split_to_table($2, e'\n') WITH ORDINALITY AS l (line, n)
), remark AS (
    SELECT s.n, regexp_replace(substring(s.line FROM '\S +-- (.*)'), ' \([A-Z]+-\d+\)$', '') AS text,
           substring(first_value(s.line) OVER (PARTITION BY s.statement ORDER BY s.n)
                     FROM '^(?:CREATE|ALTER) (?:TABLE|TYPE) (?:IF NOT EXISTS )?queen\.(\w+)') AS relname,
           substring(s.line FROM '(?:^ +| +ADD COLUMN (?:IF NOT EXISTS )?)"?(\w+)"? ') AS attname
    FROM source s
), last_remark AS (
    SELECT DISTINCT ON (r.relname, r.attname) r.* FROM remark r WHERE r.text IS NOT NULL
    ORDER BY r.relname, r.attname, r.n DESC
), relation AS (
    SELECT c.*, ARRAY(SELECT o FROM unnest(c.reloptions) o
                      UNION ALL
                      SELECT 'toast.' || o FROM pg_class t, unnest(t.reloptions) o
                      WHERE t.oid = c.reltoastrelid
                      ORDER BY 1) AS options
    FROM pg_class c WHERE c.relnamespace = 'queen'::regnamespace AND c.relkind IN ('r', 'c', 'S')
), member AS (
    SELECT a.attrelid AS owner, 1 AS kind, CASE WHEN NOT $1 THEN a.attnum END AS position,
           concat_ws(' ', quote_ident(a.attname), format_type(a.atttypid, a.atttypmod),
               CASE WHEN a.attstorage = 'e' THEN 'STORAGE EXTERNAL' END,
               CASE WHEN a.attcollation <> t.typcollation
                    THEN 'COLLATE ' || a.attcollation::regcollation END,
               CASE WHEN a.attnotnull THEN 'NOT NULL' END,
               CASE WHEN a.attidentity <> '' THEN 'GENERATED ALWAYS AS IDENTITY' END,
               format(CASE WHEN d.adbin IS NULL THEN NULL
                           WHEN a.attgenerated = '' THEN 'DEFAULT %s'
                           ELSE 'GENERATED ALWAYS AS (%s) STORED' END,
                      regexp_replace(pg_get_expr(d.adbin, d.adrelid), '\s+', ' ', 'g'))) AS line,
           CASE WHEN $2 <> '' THEN coalesce(col_description(a.attrelid, a.attnum), r.text) END AS comment
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid JOIN pg_class c ON c.oid = a.attrelid
    LEFT JOIN last_remark r ON r.relname = c.relname AND r.attname = a.attname
    LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
    WHERE a.attnum > 0 AND NOT a.attisdropped AND a.attrelid IN (SELECT oid FROM relation)
    UNION ALL
    SELECT k.conrelid, 2, NULL, pg_get_constraintdef(k.oid), NULL
    FROM pg_constraint k WHERE k.connamespace = 'queen'::regnamespace AND k.contype <> 'n'
), listed AS (
    SELECT m.owner, m.comment, row_number() OVER members AS n,
           m.line || CASE WHEN lead(true) OVER members THEN ',' ELSE '' END AS line
    FROM member m WINDOW members AS (PARTITION BY m.owner ORDER BY m.kind, m.position, m.line COLLATE "C")
), extra AS (
    SELECT i.indrelid AS owner, pg_get_indexdef(i.indexrelid) AS line
    FROM pg_index i WHERE i.indisvalid AND i.indrelid IN (SELECT oid FROM relation)
                      AND NOT EXISTS (SELECT FROM pg_constraint k WHERE k.conindid = i.indexrelid
                                                                    AND k.conrelid = i.indrelid)
    UNION ALL
    SELECT t.tgrelid, pg_get_triggerdef(t.oid) FROM pg_trigger t WHERE NOT t.tgisinternal
    UNION ALL
    SELECT r.oid, format('ALTER TABLE %s REPLICA IDENTITY FULL', r.oid::regclass)
    FROM relation r WHERE r.relreplident = 'f'
), definition AS (
    SELECT r.relkind = 'r' AS is_table, r.relname,
           CASE r.relkind WHEN 'S' THEN format('CREATE SEQUENCE %s', r.oid::regclass) ELSE format(
               CASE r.relkind WHEN 'r' THEN e'CREATE TABLE %s (\n    %s\n)%s'
                              ELSE e'CREATE TYPE %s AS (\n    %s\n)' END,
               r.oid::regclass,
               (SELECT string_agg(coalesce(format('%-42s  -- ', m.line) || m.comment, m.line), e'\n    ' ORDER BY m.n)
                FROM listed m WHERE m.owner = r.oid),
               ' WITH (' || nullif(array_to_string(r.options, e',\n        '), '') || ')') END
           || e';\n' || coalesce((SELECT string_agg(e.line || e';\n', '' ORDER BY e.line COLLATE "C")
                                  FROM extra e WHERE e.owner = r.oid), '') AS text
    FROM relation r
    WHERE NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_class'::regclass
                                                AND d.objid = r.oid AND d.deptype = 'i'
                                                AND r.relkind = 'S')
)
SELECT e'-- The current tables, for reading. Generated by tools/update-schema; do not edit or run it.\n\n'
       || string_agg(text, e'\n' ORDER BY is_table, relname)
FROM definition
