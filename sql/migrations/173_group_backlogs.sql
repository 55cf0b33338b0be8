-- The backlog of a consumer group at the end of each minute in which it changed. See _record_group_backlogs.
CREATE TABLE queen.group_backlogs (
    queue_id       uuid NOT NULL,
    consumer_group text NOT NULL,
    minute         timestamptz NOT NULL,
    backlog        bigint NOT NULL,
    PRIMARY KEY (queue_id, consumer_group, minute),
    FOREIGN KEY (queue_id, consumer_group) REFERENCES queen.group_stats ON DELETE CASCADE
) WITH (vacuum_truncate = false);
