"""The last stage of a job: sends its ack, and before that its steps, progress and output."""
