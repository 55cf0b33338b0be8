"""Runs handlers in child processes, for a worker with `--processes`."""
