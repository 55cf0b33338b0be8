-- A segment's row holds the hashes of its transaction ids, which saves an append one row and one
-- index entry. log_txns keeps the hashes of removed segments, and of segments whose column is null
-- because an earlier release wrote them. functions/common/lookups.sql reads both tables.
ALTER TABLE queen.log_segments ADD COLUMN hashes bytea, ALTER COLUMN hashes SET STORAGE EXTERNAL;
