-- Notices come in bursts, and the statistics usually say that there are none. All indexes then seem equally cheap, so the
-- planner would read the whole of any that contains `id` to find one notice. These two do not have it as a plain column.
CREATE INDEX CONCURRENTLY IF NOT EXISTS notices_due_at ON queen.notices (due_at);
-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS notices_of_queue ON queen.notices (queue_id, due_at, (id + 0));
