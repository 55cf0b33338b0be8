"""Enqueues jobs, and inspects and controls jobs and queues."""
