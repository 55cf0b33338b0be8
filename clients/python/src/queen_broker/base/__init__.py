"""Values, options and threads, with no knowledge of brokers."""
