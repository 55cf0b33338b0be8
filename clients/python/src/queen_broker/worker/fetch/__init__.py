"""The first stage of a job: pops it from the broker, when the worker has room for it."""
