-- How many more messages a second each broker delivers to a group with arm b of a guarded experiment than with arm a.
CREATE TABLE queen.experiment_gains (
    subject bytea NOT NULL,  -- a hash of the route and the group
    process uuid NOT NULL,
    gain    bigint NOT NULL,  -- in millionths
    at      timestamptz NOT NULL,
    PRIMARY KEY (subject, process)
) WITH (fillfactor = 50, vacuum_truncate = false);
