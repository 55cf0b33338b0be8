-- Signals get their own keys, so that they cannot stand in for steps. A wait that had taken one takes it again.
UPDATE queen.job_steps SET name = chr(1) || name, kind = 'sent' WHERE kind = 'signal';

-- functions/jobs/checks.sql describes these columns. The checks that repeated are done once more, as clean-up.
ALTER TABLE queen.job_checks RENAME run_id TO subject;
ALTER TABLE queen.job_checks RENAME repeats TO cleanup;
ALTER TABLE queen.job_checks
    ADD COLUMN queue_id uuid NOT NULL DEFAULT '00000000-0000-0000-0000-000000000000',
    ADD COLUMN offsets int8range,
    ADD COLUMN timer_key text;
CREATE INDEX job_checks_turn ON queen.job_checks (cleanup, queue_id, at);
