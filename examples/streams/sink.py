import os

import psycopg
from queen_broker import App, Batch, Job

app = App()
with psycopg.connect(os.environ["DATABASE_URL"]) as db:
    db.execute("CREATE TABLE IF NOT EXISTS order_events "
               "(partition text, id text, event text, PRIMARY KEY (partition, id))")


@app.consumer("orders", group="db", batch=Batch(500, wait="1s"))
def store(jobs: list[Job]) -> None:
    with psycopg.connect(os.environ["DATABASE_URL"]) as db:
        db.cursor().executemany(
            "INSERT INTO order_events VALUES (%s, %s, %s) ON CONFLICT DO NOTHING",
            [(job.partition, job.id, job.payload["event"]) for job in jobs])


app.work(drain=True)
