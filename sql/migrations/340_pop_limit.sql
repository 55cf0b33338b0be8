-- queen.pop, with the consumer's own limit on deliveries.
CREATE TYPE queen.pop_v2 AS (
    tenant            uuid,
    consumer_group    text,
    lease             text,
    messages          integer,
    partitions        integer,  -- 0 or null for any number
    bytes             bigint,   -- uncompressed
    lease_seconds     integer,  -- 0 for the queue's
    auto_ack          boolean,
    subscription_mode text,
    subscription_from text,
    conflate          boolean,
    skip_window       boolean,  -- the broker has already waited for windowBuffer
    first_candidate   integer,  -- positions among the candidates of the statement
    last_candidate    integer,
    max_deliveries    integer); -- in a queue without that option, the expired leases that end a message; 0 or null for none
