"""Brokers, a faulty proxy and the drivers of both libraries. Everything listens on loopback."""
