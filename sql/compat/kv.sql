-- For brokers of 0.7.0, which need the key's value in the detail of a failed required condition.
CREATE OR REPLACE FUNCTION queen.kv_apply_v1(p_tenant uuid, p_ops jsonb) RETURNS text[]
LANGUAGE plpgsql STRICT AS $$
DECLARE
    v_detail text;
    v_value  text;
BEGIN
    RETURN queen.kv_apply_v2(p_tenant, p_ops);
EXCEPTION WHEN SQLSTATE 'QKV00' THEN
    GET STACKED DIAGNOSTICS v_detail = PG_EXCEPTION_DETAIL, v_value = COLUMN_NAME;
    RAISE SQLSTATE 'QKV00' USING MESSAGE = SQLERRM, DETAIL = v_detail::jsonb || jsonb_build_object('value', v_value);
END $$;
