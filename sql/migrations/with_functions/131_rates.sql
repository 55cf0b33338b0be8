-- The functions of schema 8 construct these rows by position, so the new field comes with the new functions.
ALTER TABLE queen.log_runs ADD COLUMN charged_at timestamptz;  -- when its lease began and the rates counted it
