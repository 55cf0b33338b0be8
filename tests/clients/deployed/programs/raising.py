"""raising.py [MODE]: a program that goes on after its worker, while a thread still runs."""
import logging
import os
import signal
import sys
import threading
import time

from held import app


def end_with(number: int) -> None:
    signal.raise_signal(number)


logging.basicConfig(level=logging.INFO)
mode = sys.argv[-1]
threading.Thread(target=threading.Event().wait, daemon=mode == "lingers").start()
app.work(grace=600)
if mode == "thread":
    threading.Thread(target=os.kill, args=[os.getpid(), signal.SIGTERM]).start()
elif mode == "raise_signal":
    end_with(signal.SIGTERM)
elif mode == "lingers":  # until a signal that it had raised would have ended it
    print("at end", flush=True)
    listener = signal.getsignal(signal.SIGTERM)
    while listener.ignores(signal.SIGTERM) or len(sys._current_frames()) > 2:
        time.sleep(0.02)
else:
    os.kill(os.getpid(), signal.SIGTERM)
