-- Schemas 3 and 4 have this function, and no list from which the installer would learn to drop it.
DROP FUNCTION IF EXISTS queen.kv_apply_v1(uuid, jsonb);
