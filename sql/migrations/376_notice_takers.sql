ALTER TABLE queen.notices ADD COLUMN IF NOT EXISTS takers uuid[];
COMMENT ON COLUMN queen.notices.takers IS 'the brokers that have reserved it, and may lack its key';
