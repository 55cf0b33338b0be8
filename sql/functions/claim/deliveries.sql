-- The limit on deliveries. A queue's maxDeliveries counts the deliveries that were not given back or excused. Without
-- it, a pop may bring a limit of its own, which counts only those whose lease has expired.

-- 0 for no limit.
CREATE OR REPLACE FUNCTION queen._delivery_limit(q queen.queues, p_pop queen.pop_v2) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT coalesce(nullif(q.max_deliveries, 0), p_pop.max_deliveries, 0) $$;

-- How many of a message's earlier deliveries count towards that limit.
CREATE OR REPLACE FUNCTION queen._counted_deliveries(q queen.queues, p_deliveries integer, p_expiries integer)
RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN q.max_deliveries > 0 THEN p_deliveries ELSE p_expiries END $$;
