"""Halves the start of each Python process, in which aiohttp would import gunicorn for nothing."""
import sys

sys.modules["aiohttp.worker"] = None
