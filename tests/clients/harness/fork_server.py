"""fork_server.py SOCKET: forks Python programs for forking.py, until that descriptor is closed.

It has imported the library, as a web server has when it forks its workers.
"""
import gc
import importlib
import json
import os
import runpy
import socket
import sys
from typing import Any

PRELOADED = ("concurrent.futures.thread", "encodings.idna", "pkgutil", "queen_broker.command",
             "urllib.request")
MAX_REQUEST = 2**20


def serve(channel: socket.socket) -> tuple[dict[str, Any], list[int]]:
    """Returns only in a child, with its program and its standard streams."""
    while True:
        message, streams, _, _ = socket.recv_fds(channel, MAX_REQUEST, 3)
        if not message:
            sys.exit()
        request = json.loads(message)
        if "poll" in request:
            pid, status = os.waitpid(request["poll"], os.WNOHANG)
            reply = os.waitstatus_to_exitcode(status) if pid else None
        elif (reply := os.fork()) == 0:
            return request, streams
        elif request["own_group"]:
            os.setpgid(reply, reply)
        for stream in streams:
            os.close(stream)
        channel.send(json.dumps(reply).encode())


def run(streams: list[int], arguments: list[str], cwd: str, env: dict[str, str],
        own_group: bool) -> None:
    """Does what `python ARGUMENT...` does. The interpreter then exits in the usual way."""
    if own_group:  # the server does it too, because either of the two may run first
        os.setpgid(0, 0)
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(env)
    if arguments[0] == "-m":
        sys.argv, sys.path[0] = arguments[1:], os.getcwd()
        runpy.run_module(arguments[1], run_name="__main__", alter_sys=True)
    else:
        script = os.path.abspath(arguments[0])
        sys.argv, sys.path[0] = arguments, os.path.dirname(script)
        runpy.run_path(script, run_name="__main__")


def main() -> None:
    for module in PRELOADED:
        importlib.import_module(module)
    gc.freeze()  # a child's collections would otherwise copy every page
    with socket.socket(fileno=int(sys.argv[1])) as channel:
        program, streams = serve(channel)
    run(streams, **program)


if __name__ == "__main__":
    main()
