-- The options of a version that has been current. They show whether a later version's values are new.
ALTER TABLE queen.declared_versions ADD COLUMN options jsonb;

-- @
-- Of the other versions, only the digest is known until a worker declares them again.
UPDATE queen.declared_versions SET options = owns WHERE kind = 'options' AND owns IS NOT NULL;
