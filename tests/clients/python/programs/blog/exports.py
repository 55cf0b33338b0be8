"""A task and a schedule in a module that only the URLconf imports."""
from report import SETTINGS, emit

from queen_broker.django import app


@app.task(queue=SETTINGS["queue"])
def export():
    emit("end", n="export")


export.schedule(cron="0 0 1 1 1 *", timezone="UTC")
