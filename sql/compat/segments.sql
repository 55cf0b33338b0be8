-- For brokers of 0.7.0, which offer to split a large segment that they have read. False declines that.
CREATE OR REPLACE FUNCTION queen.log_split_segment_v1(
    p_pid uuid, p_base bigint, p_end bigint, p_at timestamptz, p_bundle bytea)
RETURNS boolean
LANGUAGE sql AS $$ SELECT false $$;
