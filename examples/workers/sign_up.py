"""Stores a user and enqueues a message with SQL alone: sign_up.py CONNINFO ADDRESS"""
import sys

import psycopg
from psycopg.types.json import Jsonb

conninfo, address = sys.argv[1:]
with psycopg.connect(conninfo) as db:  # commits at the end, or rolls back after an exception
    db.execute("SELECT queen.enqueue('mail', %s)", [Jsonb({"to": address})])
    db.execute("INSERT INTO users (email) VALUES (%s)", [address])
