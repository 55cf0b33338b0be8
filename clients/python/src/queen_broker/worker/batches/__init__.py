"""Groups the jobs of batch handlers into calls, and finds the bad jobs of a call that fails."""
