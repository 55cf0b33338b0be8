"""raising.py: a program that raises SIGTERM again after its worker, while a thread still runs."""
import logging
import os
import signal
import threading

from held import app

logging.basicConfig(level=logging.INFO)
threading.Thread(target=threading.Event().wait).start()
app.work(grace=600)
os.kill(os.getpid(), signal.SIGTERM)
