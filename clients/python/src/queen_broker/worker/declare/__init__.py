"""Sends the App's queue options and schedules to the broker."""
