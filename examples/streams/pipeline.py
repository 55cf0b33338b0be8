from queen_broker import App, Batch, Job

app = App()


@app.consumer("readings", group="parse", batch=Batch(500))
def parse(jobs: list[Job]) -> None:
    for job in jobs:
        job.emit("parsed", {"fahrenheit": float(job.payload)})


@app.consumer("parsed", group="convert", batch=Batch(500))
def convert(jobs: list[Job]) -> None:
    for job in jobs:
        job.emit("converted", job.payload | {"celsius": (job.payload["fahrenheit"] - 32) / 1.8})


@app.consumer("converted", group="check")
def check(job: Job) -> None:
    job.emit("checked", job.payload | {"frost": job.payload["celsius"] <= 0})


@app.consumer("checked", group="label")
def label(job: Job) -> None:
    job.emit("weather", job.payload | {"sensor": job.partition})


app.work()
