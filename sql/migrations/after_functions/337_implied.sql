COMMENT ON COLUMN queen.log_consumers.implied IS 'Unused; see log_implied';
COMMENT ON COLUMN queen.log_consumers.implied_lease IS 'Unused; see log_implied';
