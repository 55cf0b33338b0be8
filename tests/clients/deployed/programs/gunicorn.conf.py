"""gunicorn reads this before it loads the application."""
import os

control_socket_disable = True

if os.environ.get("PATCH_IN_MASTER"):
    from gevent import monkey
    monkey.patch_all()


def post_worker_init(worker: object) -> None:
    os.write(1, b"worker is ready\n")
