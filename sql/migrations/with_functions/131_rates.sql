-- The functions of schema 8 construct these rows by position, so the new fields come with the new functions.
ALTER TABLE queen.log_runs ADD COLUMN charged_at timestamptz;  -- when its lease began and the rates counted it
ALTER TYPE queen.key_limits ADD ATTRIBUTE period interval;     -- of a sliding window; null for a token bucket
