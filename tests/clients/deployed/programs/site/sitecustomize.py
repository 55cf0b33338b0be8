"""Holds a child process before it has imported the library."""
import os
import sys
import time

if sys.argv[0] == "-c":
    os.write(1, b"at child\n")
    while os.path.exists("hold-child"):
        time.sleep(0.02)
