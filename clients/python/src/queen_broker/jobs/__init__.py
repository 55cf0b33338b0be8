"""A job as its handler sees it, and what an application declares."""
