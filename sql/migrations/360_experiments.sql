-- The routes of each broker, and the counts from which all brokers derive the verdict of an experiment.
CREATE TYPE queen.broker_route AS (
    name       text,
    digest     text,  -- of the route's text and the content of its sources
    tenant     text,  -- null for all
    pattern    text,  -- null for the sources of queues without a route
    source_b   text,  -- null unless it is a split, like the next field
    stop       text,
    experiment text);

CREATE TABLE queen.broker_routes (
    process   uuid PRIMARY KEY,
    server_id text NOT NULL,
    address   text NOT NULL,
    routes    jsonb,
    seen_at   timestamptz NOT NULL
) WITH (vacuum_truncate = false);
COMMENT ON COLUMN queen.broker_routes.routes IS 'An array of broker_route, in their order; null once it has stopped';

CREATE TABLE queen.experiments (
    id               text PRIMARY KEY,
    stop             text NOT NULL,
    started_at       timestamptz NOT NULL,
    seen_at          timestamptz NOT NULL,
    judged_pair      bigint NOT NULL DEFAULT -1,
    left_out_pairs   bigint[] NOT NULL DEFAULT '{}',
    omissions        text NOT NULL DEFAULT '[]',
    last_without_all timestamptz
) WITH (vacuum_truncate = false);
COMMENT ON COLUMN queen.experiments.seen_at IS 'When a broker last had its route, to within an hour';
COMMENT ON COLUMN queen.experiments.judged_pair IS 'The last pair of periods in experiment_totals';
COMMENT ON COLUMN queen.experiments.left_out_pairs IS 'The later pairs in which an arm was dead';
COMMENT ON COLUMN queen.experiments.last_without_all IS 'When a live broker was last seen without its route';

CREATE TABLE queen.experiment_counts (
    experiment text NOT NULL REFERENCES queen.experiments ON DELETE CASCADE,
    pair       bigint NOT NULL,
    batch      uuid NOT NULL,
    n          integer NOT NULL,
    tenant_id  uuid NOT NULL,
    counts     text NOT NULL,
    PRIMARY KEY (experiment, pair, batch, n)
) WITH (vacuum_truncate = false);
COMMENT ON COLUMN queen.experiment_counts.counts IS 'JSON: what one broker has counted for one group, until it is judged';

CREATE TABLE queen.experiment_totals (
    experiment text NOT NULL REFERENCES queen.experiments ON DELETE CASCADE,
    n          integer NOT NULL,
    tenant_id  uuid NOT NULL,
    totals     text NOT NULL,
    PRIMARY KEY (experiment, n)
) WITH (vacuum_truncate = false);
COMMENT ON COLUMN queen.experiment_totals.totals IS 'JSON: the sums of one group over all judged pairs';
