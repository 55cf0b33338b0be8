CREATE TRIGGER job_output_deleted AFTER DELETE ON queen.jobs FOR EACH ROW WHEN (OLD.output_id IS NOT NULL)
EXECUTE FUNCTION queen._delete_output();
