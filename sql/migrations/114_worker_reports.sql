-- A worker's report, as the broker sends it. `any_queue` lets it replace one that names other queues.

CREATE TYPE queen.worker_report AS (
    tenant uuid, id text, tag text, stopped boolean, queues text[], report jsonb, any_queue boolean);
