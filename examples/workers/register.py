"""Stores a user and enqueues a task in one transaction: register.py DATABASE_URL ADDRESS"""
import sys

import psycopg

from tasks import welcome

url, address = sys.argv[1:]
with psycopg.connect(url) as db:  # commits at the end, or rolls back after an exception
    welcome.options(connection=db).enqueue(to=address)
    db.execute("INSERT INTO users (email) VALUES (%s)", [address])
