CREATE TRIGGER delete_partition_stats AFTER DELETE ON queen.large_queue_stats
    FOR EACH ROW EXECUTE FUNCTION queen._delete_partition_stats();
