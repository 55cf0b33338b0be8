-- The recurring timers whose time zone the server has lost. It is usually empty.
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_timers_unknown_zone ON queen.log_timers (tenant_id)
WHERE last_error = 'unknown time zone';
