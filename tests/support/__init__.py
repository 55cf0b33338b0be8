"""The harness of the Python tests. With tests/ on the path, it is the package `support`."""
