-- Each declaration of an encrypted queue checks for schedules that are older than the encryption.
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_timers_readable ON queen.log_timers (tenant_id, queue, timer_key)
    WHERE recurrence IS NOT NULL AND NOT encrypted AND owner IS NULL;
