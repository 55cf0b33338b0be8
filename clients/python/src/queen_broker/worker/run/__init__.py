"""The third stage of a job: calls its handler, stops it if need be, and decides how it ends."""
