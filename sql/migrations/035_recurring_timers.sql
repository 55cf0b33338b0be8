-- The row of a recurring timer describes its next occurrence. functions/timers/recurrence.sql
-- describes `recurrence`. `series_txn` is the transaction id that the client gave, from which that
-- of each occurrence is derived. Both are null for a timer that fires once.
ALTER TABLE queen.log_timers
    ADD COLUMN IF NOT EXISTS recurrence jsonb,
    ADD COLUMN IF NOT EXISTS series_txn text;
