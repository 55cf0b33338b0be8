-- The functions of schema 10 construct these rows by position, so the new field comes with the new functions.
ALTER TABLE queen.log_runs ADD COLUMN interrupted boolean;
COMMENT ON COLUMN queen.log_runs.interrupted IS 'True if a consumer has started the messages and then postponed them';
