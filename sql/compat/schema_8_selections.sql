-- The functions to which brokers of schema 8 pass the type `selection`.

CREATE OR REPLACE FUNCTION queen._selection_of_v8(s queen.selection) RETURNS queen.selection_v2
LANGUAGE sql IMMUTABLE AS $$ SELECT (s).*, NULL::text $$;

CREATE OR REPLACE FUNCTION queen.log_dlq_page_v1(
    p_tenant uuid, p_queue text, p_selection queen.selection, p_after_at timestamptz, p_after_id uuid, p_limit integer,
    p_offset integer, p_bytes bigint)
RETURNS TABLE (total bigint, at_least boolean, resume_at timestamptz, resume_id uuid, letter queen.dead_letter)
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_dlq_page_v2(p_tenant, p_queue, queen._selection_of_v8(p_selection), p_after_at, p_after_id,
                                        p_limit, p_offset, p_bytes)
$$;

CREATE OR REPLACE FUNCTION queen.log_dlq_oldest_v2(
    p_tenant uuid, p_queue text, p_selection queen.selection, p_ids uuid[], p_limit integer,
    p_until timestamptz, p_after_at timestamptz, p_after_offset bigint, p_after_id uuid,
    OUT ids uuid[], OUT until timestamptz, OUT failed_at timestamptz, OUT "offset" bigint, OUT id uuid)
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_dlq_oldest_v3(p_tenant, p_queue, queen._selection_of_v8(p_selection), p_ids, p_limit,
                                          p_until, p_after_at, p_after_offset, p_after_id)
$$;

CREATE OR REPLACE FUNCTION queen.list_jobs_v1(
    p_tenant uuid, p_queue text, p_selection queen.selection, p_after text, p_limit integer, p_count boolean,
    p_more jsonb DEFAULT NULL)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen.list_jobs_v2(p_tenant, p_queue, queen._selection_of_v8(p_selection), p_after, p_limit, p_count, p_more)
$$;

CREATE OR REPLACE FUNCTION queen.change_jobs_v1(
    p_tenant uuid, p_queue text, p_action text, p_selection queen.selection, p_after text, p_limit integer,
    p_more jsonb DEFAULT NULL)
RETURNS TABLE (changed bigint, next text, partitions text[], partition_ids uuid[], dead_letters uuid[])
LANGUAGE sql AS $$
    SELECT c.changed, c.next, c.partitions, c.partition_ids, c.dead_letters
    FROM queen.change_jobs_v2(p_tenant, p_queue, p_action, queen._selection_of_v8(p_selection), p_after, p_limit,
                              p_more) c
$$;

CREATE OR REPLACE FUNCTION queen.search_retrying_v1(
    p_tenant uuid, p_queue text, p_selection queen.selection, p_after text, p_limit integer, p_count boolean)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen.search_retrying_v2(p_tenant, p_queue, queen._selection_of_v8(p_selection), p_after, p_limit, p_count)
$$;

CREATE OR REPLACE FUNCTION queen.run_retries_v2(
    p_tenant uuid, p_queue text, p_selection queen.selection, p_after text, p_budget integer)
RETURNS TABLE (messages bigint, groups text[], next text)
LANGUAGE sql AS $$
    SELECT * FROM queen.run_retries_v3(p_tenant, p_queue, queen._selection_of_v8(p_selection), p_after, p_budget)
$$;
