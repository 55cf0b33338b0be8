-- Weights of keys, an operator's holds, and the options for sliding windows.

ALTER TABLE queen.queues
    ADD COLUMN has_weights boolean NOT NULL DEFAULT false,
    ADD COLUMN has_holds boolean NOT NULL DEFAULT false,
    ADD COLUMN rate_sliding boolean NOT NULL DEFAULT false,
    ADD COLUMN partition_rate_sliding boolean NOT NULL DEFAULT false;

-- @
-- The weight of one key, or with `prefix` of all that start with it.
CREATE TABLE queen.key_weights (
    queue_id uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    prefix   boolean NOT NULL,
    key      text COLLATE "C" NOT NULL,
    declared boolean NOT NULL,  -- by the option `weights`; otherwise an operator has set it
    weight   integer NOT NULL,
    PRIMARY KEY (queue_id, prefix, key, declared)
);

-- The keys that an operator holds until further notice, for all groups.
CREATE TABLE queen.key_holds (
    queue_id uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    key      text COLLATE "C" NOT NULL,
    held_at  timestamptz NOT NULL,
    PRIMARY KEY (queue_id, key)
);
