-- Lets the notices of different queues take turns.
CREATE INDEX CONCURRENTLY IF NOT EXISTS notices_line ON queen.notices (queue_id, due_at, id);
