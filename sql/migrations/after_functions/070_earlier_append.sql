-- Schemas 3 and 4 have no list of their functions, from which the installer would learn to drop this one.
DROP FUNCTION IF EXISTS queen._lock_partitions(uuid[], text[], text[], uuid[], boolean);
