import os

import psycopg
from queen_broker import App, Batch, Job

app = App(strict=True)
with psycopg.connect(os.environ["DATABASE_URL"]) as db:
    db.execute("CREATE TABLE IF NOT EXISTS order_events (id text PRIMARY KEY, event text)")


@app.consumer("orders", group="db", retries=9, batch=Batch(500, wait="1s"))
def store(jobs: list[Job]) -> None:
    with psycopg.connect(os.environ["DATABASE_URL"]) as db:
        db.cursor().executemany("INSERT INTO order_events VALUES (%s, %s) ON CONFLICT DO NOTHING",
                                [(job.id, job.payload["event"]) for job in jobs])


app.work(drain=True)
