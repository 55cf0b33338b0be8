-- What the broker recommends to a consumer that renews its leases and retries with a back-off, as the libraries do.

-- The seconds for which a consumer that renews its leases should ask. The broker's default suits consumers that do not,
-- and would delay the messages of a killed worker. Only a queue that a declaration has created has a shorter one.
CREATE OR REPLACE FUNCTION queen._worker_lease_time(q queen.queues) RETURNS integer
LANGUAGE plpgsql STABLE AS $$
DECLARE
    d queen.queue_declarations := queen._declaration(q.tenant_id, q.name);
BEGIN
    IF d.created_queue AND q.lease_time = (queen._resulting_values('{}') -> 'leaseTime')::integer
       AND NOT (d.options || queen._operator_layer(q, d)) ? 'leaseTime'
       AND d.defaults -> 'leaseTime' IS DISTINCT FROM to_jsonb(q.lease_time) THEN
        RETURN 60;
    END IF;
    RETURN q.lease_time;
END $$;

-- {retryLimit, maxDeliveries} for the consumer's acks and pops: the limits of a task, where the queue sets none. Nine
-- retries take 38 minutes, which is too long for messages that expire within an hour. An ack's retryLimit replaces both
-- limits of its queue, so it must stay within maxDeliveries, and must not pass over a redrive.
CREATE OR REPLACE FUNCTION queen._consumer_limits(q queen.queues) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    d         queen.queue_declarations := queen._declaration(q.tenant_id, q.name);
    v_default jsonb := queen._resulting_values('{}');
    v_set     jsonb := coalesce(d.defaults || d.options, '{}') || queen._operator_layer(q, d);
    v_retries integer := least(9, nullif(q.max_deliveries, 0) - 1);
BEGIN
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'retryLimit', CASE WHEN to_jsonb(q.retry_limit) = v_default -> 'retryLimit' AND NOT v_set ? 'retryLimit'
                                AND v_retries > q.retry_limit AND (queen._lifetime(q) <= 3600) IS NOT TRUE
                                AND (q.max_deliveries = 0 OR q.redrive_queue = '') THEN v_retries END,
        'maxDeliveries', CASE WHEN q.max_deliveries = 0 AND NOT v_set ? 'maxDeliveries' THEN 10 END));
END $$;
