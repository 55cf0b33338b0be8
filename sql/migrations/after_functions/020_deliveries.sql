-- The rows of log_deliveries go when their cursor is deleted, and when a seek clears its count.
CREATE TRIGGER delete_deliveries AFTER DELETE ON queen.log_consumers
    FOR EACH ROW WHEN (OLD.unfinished IS NOT NULL) EXECUTE FUNCTION queen._delete_deliveries();

-- An ack of the last unfinished message also clears the count, but it raises total_consumed.
CREATE TRIGGER reset_deliveries AFTER UPDATE OF unfinished ON queen.log_consumers
    FOR EACH ROW WHEN (OLD.unfinished IS NOT NULL AND NEW.unfinished IS NULL
                       AND NEW.total_consumed = OLD.total_consumed)
    EXECUTE FUNCTION queen._delete_deliveries();
