"""The libraries under real launchers, servers and bundlers."""
