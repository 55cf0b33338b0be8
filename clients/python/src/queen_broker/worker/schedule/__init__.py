"""The second stage of a job: keeps it until a slot is free, and decides whether it starts."""
