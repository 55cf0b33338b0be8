-- Finds tracked jobs by id and by message.

-- Takes the place of a finished job's id when a new job uses it. No request can name it.
CREATE OR REPLACE FUNCTION queen._replaced_job_id() RETURNS text
LANGUAGE sql VOLATILE AS $$ SELECT chr(1) || gen_random_uuid() $$;

-- A stored id as the API shows it; null if it was replaced, or if the broker has made it for a debounced call.
CREATE OR REPLACE FUNCTION queen._shown_job_id(p_id text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN ascii(p_id) > 1 THEN p_id END $$;

CREATE OR REPLACE FUNCTION queen._job_at(p_pid uuid, p_offset bigint) RETURNS SETOF queen.jobs
LANGUAGE sql STABLE AS $$ SELECT * FROM queen.jobs j WHERE j.partition_id = p_pid AND j."offset" = p_offset LIMIT 1 $$;

-- The mark `stays_dead` of the nearest job that has one, from p_parent upwards.
CREATE OR REPLACE FUNCTION queen._has_kept_ancestor(p_parent uuid) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_mark boolean;
BEGIN
    WHILE v_mark IS NULL AND p_parent IS NOT NULL LOOP
        SELECT p.stays_dead, p.parent_run INTO v_mark, p_parent FROM queen.jobs p WHERE p.run_id = p_parent;
    END LOOP;
    RETURN v_mark IS TRUE;
END $$;

-- Whether a job is dead, and was cancelled while dead or has such an ancestor. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._stays_dead(p_outcome text, p_mark boolean, p_parent uuid) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_outcome = 'dead' THEN coalesce(p_mark, queen._has_kept_ancestor(p_parent)) ELSE false END
$$;

-- The jobs among the messages of a partition from p_first up to, but not including, p_end. The planner inlines this
-- function and the next. A claim treats a job that is undone or stays dead like a cancelled one.
CREATE OR REPLACE FUNCTION queen._jobs_from(p_pid uuid, p_first bigint, p_end bigint)
RETURNS TABLE (tid tid, "offset" bigint, outcome text, follows boolean, claimed queen.claimed_job_v2)
LANGUAGE sql STABLE AS $$
    SELECT j.ctid, j."offset",
           CASE WHEN j.undone OR queen._stays_dead(j.outcome, j.stays_dead, j.parent_run) THEN 'cancelled'
                ELSE j.outcome END,
           j.follows IS NOT NULL,
           ROW(j."offset", queen._shown_job_id(j.job_id), j.run_id IS NOT NULL, coalesce(j.earlier_attempts, 0),
               coalesce(j.earlier_failures, 0))::queen.claimed_job_v2
    FROM queen.jobs j WHERE j.partition_id = p_pid AND j."offset" >= p_first AND j."offset" < p_end
$$;

CREATE OR REPLACE FUNCTION queen._jobs_in(p_pid uuid, p_offsets int8multirange)
RETURNS TABLE (tid tid, "offset" bigint, outcome text, follows boolean, claimed queen.claimed_job_v2)
LANGUAGE sql STABLE AS $$
    SELECT j.* FROM unnest(queen._without_small_gaps(p_offsets)) r,
         LATERAL (SELECT * FROM queen._jobs_from(p_pid, lower(r), upper(r)) j WHERE p_offsets @> j."offset" OFFSET 0) j
$$;

CREATE OR REPLACE FUNCTION queen._find_job(p_tenant uuid, p_queue text, p_id text) RETURNS SETOF queen.jobs
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.jobs j
    WHERE j.queue_id = (SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue)
      AND j.job_id = p_id COLLATE "C"
$$;
