-- The triggers and indexes that call installed functions.

-- A trigger covers every kind of acknowledgement. An ordinary one only evaluates the condition.
DO $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_trigger t
                   WHERE t.tgrelid = 'queen.log_consumers'::regclass
                     AND t.tgname = 'skip_expired') THEN
        CREATE TRIGGER skip_expired AFTER UPDATE OF committed ON queen.log_consumers
            FOR EACH ROW WHEN (NEW.expired_to IS NOT NULL) EXECUTE FUNCTION queen._skip_expired();
    END IF;
END $$;

-- @
-- The predicate is always true. It hides the index from lookups by key, for which the planner could
-- prefer it to the primary key while the table is small.
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_timers_line
    ON queen.log_timers (tenant_id, queen._timer_place(attempts, deliver_at, visible_at))
    WHERE attempts >= 0;
