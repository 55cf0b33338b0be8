"""The base class of the scenarios for logs and values, with a reader in each language."""
import sys
import uuid
from textwrap import dedent

from .modules import ModuleScenario

# `follow(id)` reports a job's entries, and then its log.
PRELUDES = {"python": """
    import logging
    from dataclasses import asdict
    from queen_broker import JobLogHandler
    log, stored = logging.getLogger("shop"), JobLogHandler()
    log.addHandler(stored)
    log.setLevel("INFO")
    async def follow(job):
        try:
            async for entry in app.job(queue, job).output_async():
                emit("entry", job=job, **asdict(entry))
            emit("ended")
            for line in await app.job(queue, job).logs_async():
                emit("line", job=job, line=[line.attempt, line.level, line.step,
                                            line.event or line.text[:1000]])
            emit("read", job=job)
        except Exception as error:
            emit("read", job=job, error=str(error))
""", "typescript": """
    async function follow(job) {
      try {
        for await (const entry of app.job(queue, job).output()) emit('entry', { job, ...entry });
        emit('ended');
        for (const { attempt, level, step, event, text } of await app.job(queue, job).logs())
          emit('line', { job, line: [attempt, level, step, event ?? text.slice(0, 1000)] });
        emit('read', { job });
      } catch (error) {
        emit('read', { job, error: error.message });
      }
    }
"""}


class OutputScenario(ModuleScenario):
    """Its Apps store logs."""

    def setUp(self):
        super().setUp()
        self.create_queue(retryLimit=1, retryDelay=0)

    def header(self):
        option = "store_logs=True" if self.language == "python" else "{ storeLogs: true }"
        return super().header().replace("App()", f"App({option})") + dedent(PRELUDES[self.language])

    def program(self, via=None, **sources):
        is_python = self.language == "python"
        file = self.folder / f"{uuid.uuid4().hex}.{'py' if is_python else 'mjs'}"
        file.write_text(self.header() + dedent(sources[self.language]))
        return self.spawn([sys.executable if is_python else "node", file], via)

    def follow(self, *jobs, via=None):
        return self.program(via, typescript=f"{list(jobs)}.forEach(follow);", python=f"""
            async def main():
                await asyncio.gather(*map(follow, {jobs}))
            asyncio.run(main())
        """)

    def entries(self, job):
        self.assertNotIn("error", self.events.wait("read", job=job)[0])
        return self.events.find("entry", job=job)

    def shown(self, job):
        """The values that a reader ends with."""
        kept = []
        for entry in self.entries(job):
            if entry["kind"] == "start":
                kept = [each for each in kept if each["step"] != entry["step"]]
            else:
                kept.append(entry)
        return [each["value"] for each in kept]

    def lines(self, job):
        self.entries(job)
        return [tuple(each["line"]) for each in self.events.find("line", job=job)]
