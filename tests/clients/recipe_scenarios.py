"""Runs the recipes of docs/workers/recipes.md and reloading.md, as they are printed."""
import os
import re
import shlex
import subprocess
import sys
import uuid
from pathlib import Path
from textwrap import dedent

from harness.modules import ModuleScenario
from harness.scenario import LANGUAGE
from support.waiting import eventually

GUIDES = Path(os.environ["QUEEN_CLIENTS_ROOT"]) / "docs/workers"


class Recipes(ModuleScenario):
    def setUp(self):
        super().setUp()
        self.queue = uuid.uuid4().hex

    def start(self, heading, *options, **services):
        """Runs a section's code on the test's queue, with the functions that it calls."""
        section = (GUIDES / "recipes.md").read_text().split(f"## {heading}")[1].split("\n## ")[0]
        fence = "```python" if LANGUAGE == "python" else "```js"
        blocks = re.findall(rf"{fence}\n(.*?)```", section, re.S)
        code = re.sub("""["'](albums|search|model)["']""", "queue", "\n".join(blocks))
        self.create_queue(retryLimit=0)
        self.work(*options, **{LANGUAGE: code + dedent(services[LANGUAGE])})

    def start_albums(self):
        self.start("A chord and a link", python="""
            def list_uploads(album):
                return sorted(f"{album}/{name}" for name in os.listdir(album))
            def shrink_and_delete(path):
                os.unlink(path)
                return path + ".small"
            def publish_album(album, images):
                emit("published", images=images)
                return f"/{album}"
            def mail_owner(album, text):
                emit("mail", text=text)
        """, typescript="""
            import { readdirSync, unlinkSync } from 'node:fs';
            const listUploads = (album) => readdirSync(album).map((name) => `${album}/${name}`);
            const shrinkAndDelete = (path) => (unlinkSync(path), `${path}.small`);
            const publishAlbum = (album, images) => (emit('published', { images }), `/${album}`);
            const mailOwner = (album, text) => emit('mail', { text });
        """)
        (self.folder / "trip").mkdir()
        self.open("trip/a")

    def test_a_chord_gets_the_results_of_children_that_delete_their_input(self):
        self.start_albums()
        self.open("trip/b")
        self.enqueue("build_album", "j", album="trip")
        self.assertEqual(self.finished("j")["state"], "completed")
        self.events.wait("mail", text="Your album is at /trip")
        self.assertEqual([each["images"] for each in self.events.find("published")],
                         [["trip/a.small", "trip/b.small"]])

    def test_a_chord_with_a_failed_child_runs_only_its_hook(self):
        self.start_albums()
        (self.folder / "trip/folder").mkdir()
        self.enqueue("build_album", album="trip")
        self.events.wait("mail", text="Your album has failed")
        self.assertEqual(self.events.find("published"), [])

    def test_the_calls_during_a_run_cause_one_more(self):
        self.start("Unique while waiting", python="""
            def update_index(doc):
                emit("indexing")
                block("finish")
            app.task(queue=queue, name="edit")(lambda: request_reindex("d"))
        """, typescript="""
            const updateIndex = () => (emit('indexing'), wait('finish'));
            app.task('edit', { queue }, () => requestReindex('d'));
        """)
        for _ in range(5):
            self.enqueue("edit", "edit")
            self.finished("edit")
            self.events.wait("indexing")
        self.open("finish")
        self.events.wait("indexing", 2)
        eventually(lambda: not self.broker.timers(self.queue))
        self.wait_until_finished()
        self.assertEqual(len(self.events.find("indexing")), 2)

    def test_a_budget_holds_the_queue_once_it_is_spent(self):
        self.start("A budget of tokens", "--concurrency", 1, python="""
            from types import SimpleNamespace
            def ask_model(text):
                emit("asked")
                return SimpleNamespace(tokens=int(text), text="summary")
        """, typescript="""
            const askModel = (text) => (emit('asked'), { tokens: Number(text), text: 'summary' });
        """)
        for tokens in "10", "10", "3600000":  # the last costs an hour
            self.enqueue("summarize", "j", text=tokens)
            self.assertEqual(self.finished("j")["state"], "completed")
        self.enqueue("summarize", "j", text="10")
        job = eventually(lambda: (job := self.broker.job(self.queue, "j"))["runAt"] and job)
        self.assertEqual((job["state"], len(self.events.wait("asked", 3))), ("waiting", 3))

    def test_a_watcher_restarts_the_worker_with_the_saved_code(self):
        def save(version):
            self.write(python=f"app.task(queue=queue, name='t', track=True)(lambda: {version})",
                       typescript=f"app.task('t', {{ queue, track: true }}, () => {version});")

        def running_version():
            self.enqueue("t", "j")
            return self.finished("j")["result"]

        program = "watchmedo" if LANGUAGE == "python" else "node"
        [line] = re.findall(rf"(?m)^    ({program} .*)", (GUIDES / "reloading.md").read_text())
        self.create_queue(leaseTime=5)
        save(1)
        command = [sys.executable if word == "python" else word for word in shlex.split(line)]
        watcher = self.spawn(command, stdout=subprocess.DEVNULL)
        self.addCleanup(watcher.wait, 60)
        self.addCleanup(watcher.terminate)
        self.assertEqual(running_version(), 1)
        save(22)
        eventually(lambda: running_version() == 22)
