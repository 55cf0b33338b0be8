ALTER TABLE queen.jobs ADD COLUMN last_waits text[];
COMMENT ON COLUMN queen.jobs.last_waits IS
    'The waits of its last suspension, in their order, if that leaves messages to the worker. It outlasts the wake';
