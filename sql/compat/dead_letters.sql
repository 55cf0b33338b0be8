-- For brokers of 0.5.0, which report a result that they do not know as a dead letter that is gone.
CREATE OR REPLACE FUNCTION queen.log_dlq_move_v4(
    p_frames queen.replayed_frame[], p_segments queen.segment_v2[], p_to_group boolean, p_group text)
RETURNS TABLE (id uuid, result text, partition_id uuid, "offset" bigint, encrypted boolean, priority integer,
               parent_queue text, parent_id text)
LANGUAGE sql AS $$
    SELECT m.id, CASE WHEN m.result = 'cancelled' THEN 'given_up' ELSE m.result END, m.partition_id, m."offset",
           m.encrypted, m.priority, m.parent_queue, m.parent_id
    FROM queen.log_dlq_move_v5(p_frames, p_segments, p_to_group, p_group) m
$$;
