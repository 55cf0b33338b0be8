-- The shortcut for completions of messages that were delivered individually.

-- Locks the cursors of the individual completions, unless that needs a wait. The first two results are parallel:
-- a cursor, and what the results of its completions share. o_places has each completion's position in them, or null.
CREATE OR REPLACE FUNCTION queen._lock_for_completions(
    p_completions queen.completion[],
    OUT o_cursors queen.log_consumers[], OUT o_results queen.ack_result[], OUT o_places integer[])
LANGUAGE plpgsql AS $$
DECLARE
    v_at record;
    v_n  integer;
BEGIN
    o_places := array_fill(NULL::integer, ARRAY[cardinality(p_completions)]);
    FOR v_at IN
        SELECT a.items, k.cursor,
               queen._new_ack_result(NULL, q.name, p.name,
                                     p_freed => (k.cursor).full_until IS NOT NULL OR q.max_running > 0) AS result
        FROM (SELECT c.tenant, c.partition_id, c.consumer_group AS grp,
                     array_agg(c.ordinality::integer) AS items
              FROM unnest(p_completions) WITH ORDINALITY c WHERE c.individual GROUP BY 2, 3, 1) a,
             LATERAL (SELECT p.queue_id, p.name FROM queen.log_partitions p
                      WHERE p.id BETWEEN a.partition_id AND a.partition_id ORDER BY p.id DESC LIMIT 1) p,
             LATERAL (SELECT q.tenant_id, q.name, q.ordering, q.max_running FROM queen.queues q
                      WHERE q.id = p.queue_id LIMIT 1) q,
             LATERAL (SELECT k AS cursor FROM queen.log_consumers k
                      WHERE q.tenant_id = a.tenant AND k.partition_id = a.partition_id
                        AND k.consumer_group BETWEEN a.grp AND a.grp
                        AND k.shared = (q.ordering = 'none')
                      ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k
    LOOP
        o_cursors := array_append(o_cursors, v_at.cursor);
        o_results := array_append(o_results, v_at.result);
        FOREACH v_n IN ARRAY v_at.items LOOP
            o_places[v_n] := cardinality(o_cursors);
        END LOOP;
    END LOOP;
END $$;

-- _complete for these cursors. It skips a completion unless its lease holds all of its messages, and with ordering
-- unless that lease has the cursor to itself. The caller passes o_cursors and o_rows to _write_runs.
CREATE OR REPLACE FUNCTION queen._complete_runs(
    p_completions queen.completion[], p_now timestamptz,
    OUT o_results queen.ack_result[], OUT o_cursors queen.log_consumers[], OUT o_rows queen.log_runs[])
LANGUAGE plpgsql AS $$
DECLARE
    v_locked  record := queen._lock_for_completions(p_completions);
    v_places  integer[] := v_locked.o_places;
    v_before  queen.log_consumers[] := v_locked.o_cursors;
    v_shares  queen.ack_result[] := v_locked.o_results;
    v_place   integer;  -- of v_cursor and v_result
    v_cursor  queen.log_consumers;
    v_result  queen.ack_result;
    v_count   bigint := 0;  -- of the messages that v_cursor has finished
    v_lease   record;
    v_run     queen.log_runs;
    v_open    int8multirange;
    v_done    int8multirange;
BEGIN
    o_results := '{}';
    o_cursors := '{}';
    o_rows := '{}';
    FOR v_lease IN
        SELECT c.place, c.items, ARRAY(SELECT r FROM queen._runs_of(c.lease, c.pid, c.grp) r) AS runs
        FROM (SELECT v_places[c.ordinality] AS place, c.lease COLLATE "C" AS lease, c.partition_id AS pid,
                     c.consumer_group AS grp, array_agg(c.ordinality::integer) AS items
              FROM unnest(p_completions) WITH ORDINALITY c WHERE v_places[c.ordinality] > 0
              GROUP BY 1, 2, 3, 4 ORDER BY 1) c
    LOOP
        IF v_lease.place IS DISTINCT FROM v_place THEN
            IF v_count > 0 THEN
                o_cursors := array_append(o_cursors, queen._finished(v_cursor, v_count));
            END IF;
            v_place := v_lease.place;
            v_cursor := v_before[v_place];
            v_result := v_shares[v_place];
            v_count := 0;
        END IF;
        v_run := v_lease.runs[1];
        CONTINUE WHEN v_run.offsets IS NULL OR NOT v_cursor.shared
                      AND NOT (queen._run_is_leased(v_run, p_now) AND queen._size(v_run.offsets) = v_cursor.unfinished);
        v_open := v_run.offsets;
        IF cardinality(v_lease.runs) > 1 THEN
            v_open := (SELECT range_agg(r.offsets) FROM unnest(v_lease.runs) r);
        END IF;
        FOREACH v_result.n IN ARRAY v_lease.items LOOP
            v_done := (p_completions[v_result.n]).offsets;
            CONTINUE WHEN NOT v_done <@ v_open;
            v_open := v_open - v_done;
            v_result.completed := queen._size(v_done);
            v_result.released := isempty(v_open);
            v_result.covered := v_cursor.full_until IS NULL AND (v_result.released OR v_cursor.shared);
            o_results := array_append(o_results, v_result);
            v_count := v_count + v_result.completed;
        END LOOP;
        FOREACH v_run IN ARRAY v_lease.runs LOOP
            CONTINUE WHEN v_run.offsets <@ v_open;
            IF v_cursor.tracks THEN
                PERFORM queen._finish_jobs(v_run, v_run.offsets - v_open, 'completed', NULL, NULL);
            END IF;
            v_run.offsets := CASE WHEN cardinality(v_lease.runs) = 1 THEN v_open ELSE v_run.offsets * v_open END;
            o_rows := array_append(o_rows, v_run);
        END LOOP;
    END LOOP;
    IF v_count > 0 THEN
        o_cursors := array_append(o_cursors, queen._finished(v_cursor, v_count));
    END IF;
END $$;
