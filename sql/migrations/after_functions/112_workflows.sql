-- Every way in which a job can end, or start again, passes through one of these.

CREATE OR REPLACE TRIGGER job_ended AFTER UPDATE OF outcome ON queen.jobs FOR EACH ROW
WHEN (num_nonnulls(NEW.parent_run, NEW.run_id, NEW.blocks, OLD.outcome) > 0
      AND coalesce(NEW.outcome, OLD.outcome) IS NOT NULL)
EXECUTE FUNCTION queen._job_ended();

CREATE OR REPLACE TRIGGER job_deleted AFTER DELETE ON queen.jobs FOR EACH ROW
WHEN (OLD.run_id IS NOT NULL OR OLD.outcome IS NULL AND num_nonnulls(OLD.parent_run, OLD.blocks) > 0)
EXECUTE FUNCTION queen._job_ended();

-- @
-- Only the wrappers for brokers of schema 6 used these.
DROP TYPE queen.claimed, queen.claimed_job, queen.ack, queen.unit_segment, queen.segment, queen.job_frame,
          queen.timer_operation;

-- @
-- Schemas 1 to 4 have no list of their functions, from which the installer would learn to drop these.
SELECT queen._drop_old_functions(
    '{log_dlq_find_v1,log_dlq_list_v1,log_dlq_newest_v1,log_dlq_oldest_v1,purge_dlq_v1}',
    ARRAY(SELECT p.oid || '/' || p.xmin FROM pg_proc p WHERE p.pronamespace = 'queen'::regnamespace));
