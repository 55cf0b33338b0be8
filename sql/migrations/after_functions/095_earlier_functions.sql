-- Schemas 2 to 4 have no list of their functions, from which the installer would learn to drop these. This file's
-- number puts it before the migration that drops their types.
DO $$
DECLARE
    v_function regprocedure;
BEGIN
    FOR v_function IN SELECT p.oid FROM pg_proc p
                      WHERE p.pronamespace = 'queen'::regnamespace
                        AND p.proname IN ('_apply_claims', 'log_hotlist_repairs_v1')
    LOOP
        EXECUTE format('DROP FUNCTION %s', v_function);
    END LOOP;
END $$;
