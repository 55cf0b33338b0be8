-- For brokers of 0.7.0, whose requests and records lack the types of a value and the rules of a join.

-- Those brokers send the priority of a suspension as its `attempts`.
CREATE OR REPLACE FUNCTION queen._from_earlier_request(w queen.step_request) RETURNS queen.step_request_v2
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW((w).*, CASE WHEN w.kind = 'suspend' THEN w.attempts END, NULL, false)::queen.step_request_v2
$$;

CREATE OR REPLACE FUNCTION queen._to_earlier_records(p_records queen.step_record_v2[]) RETURNS queen.step_record[]
LANGUAGE sql IMMUTABLE STRICT AS $$
    SELECT ARRAY(SELECT ROW(r.name, r.kind, r.parent, r.seq, r.value, r.encrypted, r.bytes, r.started_at, r.at,
                            r.attempts, r.signal, r.signals, r.deadline, r.remaining_ms)::queen.step_record
                 FROM unnest(p_records) r)
$$;

CREATE OR REPLACE FUNCTION queen.write_steps_v2(p_tenant uuid, p_requests queen.step_request[])
RETURNS TABLE (n integer, status text, error text, name text, records queen.step_record[], ack queen.ack_result)
LANGUAGE sql AS $$
    SELECT r.n, r.status, r.error, r.name, queen._to_earlier_records(r.records), r.ack
    FROM queen.write_steps_v3(p_tenant, ARRAY(SELECT queen._from_earlier_request(w) FROM unnest(p_requests) w)) r
$$;

CREATE OR REPLACE FUNCTION queen.create_children_v2(
    p_tenant uuid, w queen.step_request, p_list uuid, p_first integer, p_last boolean, p_segments queen.segment_v2[],
    p_timers queen.timer_operation_v2[], p_queues text[], p_ids text[],
    OUT status text, OUT created integer, OUT results queen.append_result[])
LANGUAGE sql AS $$
    SELECT * FROM queen.create_children_v3(p_tenant, queen._from_earlier_request(w), p_list, p_first, p_last,
                                           p_segments, p_timers, p_queues, p_ids)
$$;

CREATE OR REPLACE FUNCTION queen.job_steps_v3(p_tenant uuid, p_queue text, p_id text, p_uid uuid)
RETURNS TABLE (waits_for text, failed_step text, records queen.step_record[], fan_outs queen.fan_out[],
               needs_sagas boolean, holder_cancelled boolean, restarts integer, forgotten jsonb, uncertain text[],
               timed_out text[])
LANGUAGE sql STABLE AS $$
    SELECT j.waits_for, j.failed_step, queen._to_earlier_records(j.records), j.fan_outs, false, j.holder_cancelled,
           j.restarts, j.forgotten, j.uncertain, j.timed_out
    FROM queen.job_steps_v4(p_tenant, p_queue, p_id, p_uid) j
$$;
