"""Saves and replays the steps of a job."""
