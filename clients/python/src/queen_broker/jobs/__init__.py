"""A job as its handler sees it, and everything that an application declares.

Start with `job`, which has the public `Job`, and `registry`, which holds an App's tasks, consumers,
schedules and hooks. The package `steps` implements workflows. The client, the worker and the test
mode all build on this package, which itself opens no connection to a broker.
"""
