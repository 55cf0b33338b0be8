"""Runs the programs of docs/workers/output.md as they are printed, behind nginx."""
import os
import re
import shutil
import socket
import sys
from textwrap import dedent, indent
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from harness.manual import printed
from harness.modules import ModuleScenario
from harness.scenario import LANGUAGE
from support.broker import reserve_port
from support.waiting import TIMEOUT, eventually

GUIDE = "docs/workers/output.md"
MODEL = {"python": """
    def ask_model(question):
        yield "Forty"
        block("go")
        assert current_job().attempt > 1
        yield "-two\\n\\n"
""", "typescript": """
    let calls = 0;
    async function* askModel() {
      yield 'Forty';
      await wait('go');
      if (calls++ === 0) throw new Error('hung up');
      yield '-two\\n\\n';
    }
"""}
SERVER = {"python": """
    async def shielded(request):  # from 3.9, aiohttp does not cancel a handler whose reader leaves
        task = asyncio.create_task(stream_answer(request))
        task.add_done_callback(lambda _: emit("returned"))
        return await asyncio.shield(task)

    site = web.Application()
    site.router.add_get("/answers/{id}", shielded)
    web.run_app(site, host="127.0.0.1", port=PORT, print=lambda _: emit("listening"))
""", "typescript": """
    (await import('node:http'))
      .createServer(async (request, response) => {
        await streamAnswer(request.url.split('/')[2], request, response);
        emit('returned');
      })
      .listen(PORT, '127.0.0.1', () => emit('listening'));
"""}
# Of the settings for proxying, only the timeout differs from its default of 60 s.
NGINX = """
    daemon off; master_process off; pid pid; events {{}}
    http {{
        access_log off;
        client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
        uwsgi_temp_path temp; scgi_temp_path temp;
        server {{
            listen 127.0.0.1:{port};
            proxy_read_timeout 15s;
            location / {{ root .; }}
            location /answers/ {{ proxy_pass http://127.0.0.1:{server}; }}
            location /silent {{ proxy_pass http://127.0.0.1:{silent}; }}
        }}
    }}
"""
# It precedes the page, and logs what happens there.
OBSERVER = """<!doctype html><script>
    const jobId = 'j', report = (text) => console.log(`<<${text}>>`);
    EventSource = class extends EventSource {
      constructor(url) {
        super(url);
        this.addEventListener('open', () => report('open'));
        this.addEventListener('error', () => report(this.readyState === 2 ? 'failed' : 'cut'));
        this.addEventListener('message', () => setTimeout(
          () => report(encodeURI(document.querySelector('#answer').textContent))));
        this.addEventListener('end', ({ data }) => setTimeout(
          () => report(this.readyState === 2 ? `closed ${data}` : 'left open')));
      }
    };
</script>"""


class Streaming(ModuleScenario):
    def setUp(self):
        super().setUp()
        self.code = dedent(MODEL[LANGUAGE]) + printed(GUIDE, "event-stream", queue="answers")
        self.port, self.server_port = (
            self.enterContext(reserve_port()).getsockname()[1] for _ in range(2))
        self.silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.link = self.proxy()
        self.create_queue(retryLimit=1, retryDelay=0)
        self.enqueue("answer", "j", question="?")
        self.start_server()
        self.start_nginx()

    def start_server(self):
        program, name = (sys.executable, "web.py") if LANGUAGE == "python" else ("node", "web.mjs")
        (self.folder / name).write_text(self.header() + self.code + dedent(
            SERVER[LANGUAGE]).replace("PORT", str(self.server_port)))
        self.server = self.spawn([program, name], self.link)
        self.events.wait("listening", pid=self.server.pid)

    def start_nginx(self):
        (self.folder / "nginx.conf").write_text(NGINX.format(
            port=self.port, server=self.server_port, silent=self.silent.getsockname()[1]))
        self.nginx = self.spawn(
            ["/usr/sbin/nginx", "-e", "stderr", "-p", self.folder, "-c", "nginx.conf"])

        def listens():
            assert self.nginx.poll() is None, self.log()
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0

        eventually(listens)

    def start_worker(self):
        self.work(**{LANGUAGE: self.code})

    def get(self, path, headers={}):
        request = Request(f"http://127.0.0.1:{self.port}/{path}", headers=headers)
        return self.enterContext(urlopen(request, timeout=TIMEOUT))


class Servers(Streaming):
    def events_of(self, response):
        while lines := list(iter(lambda: response.readline().decode().strip(), "")):
            if lines != [":"]:
                yield dict(line.split(": ", 1) for line in lines)

    def test_a_reader_resumes_behind_its_last_event(self):
        self.start_worker()
        first = self.events_of(self.get("answers/j"))
        _, token = next(first), next(first)
        self.assertIn("Forty", token["data"])
        self.open("go")
        *rest, end = self.events_of(self.get("answers/j", {"Last-Event-ID": token["id"]}))
        self.assertEqual((len(rest), end), (3, {"event": "end", "data": "completed"}))

    def test_the_stream_of_an_unknown_job_ends(self):
        self.assertEqual(list(self.events_of(self.get("answers/other"))),
                         [{"event": "end", "data": "unknown"}])

    def test_the_server_stops_reading_when_its_reader_leaves(self):
        def is_polled_alone(job):
            return any([each["jobId"] for each in body["jobs"]] == [job]
                       for body in self.link.bodies("output"))

        response = self.get("answers/j")
        eventually(lambda: is_polled_alone("j"))
        response.close()
        self.events.wait("returned")
        self.enqueue("answer", "k", question="?")
        self.get("answers/k")
        eventually(lambda: is_polled_alone("k"))
        self.assertNotIn("Error", self.log())

    def test_the_server_stops_when_its_reader_leaves_in_an_outage(self):
        self.link.is_down = True
        self.get("answers/j").close()
        self.events.wait("returned")


class Page(Streaming):
    def setUp(self):
        super().setUp()
        (self.folder / "index.html").write_text(
            OBSERVER + printed(GUIDE, "EventSource", fence="html"))
        chromium = (os.environ.get("CHROMIUM") or shutil.which("chromium-headless-shell")
                    or "chromium")
        self.spawn([chromium, "--headless", "--no-sandbox", "--disable-gpu", "--no-proxy-server",
                    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                    "--enable-logging=stderr", f"--user-data-dir={self.folder}/profile",
                    "--remote-debugging-port=0", f"http://127.0.0.1:{self.port}/"])
        self.wait_for("open")

    def reports(self):
        return re.findall("<<(.*?)>>", self.log())

    def wait_for(self, report, count=1):
        eventually(lambda: self.reports().count(report) >= count)

    def assert_the_answer_ends(self):
        """The first attempt fails, so the page must discard its token."""
        self.open("go")
        self.wait_for("closed completed")
        self.assertEqual(self.reports()[-2], "Forty-two%0A%0A")

    def test_a_job_that_starts_after_the_timeout_of_nginx_streams_in_one_response(self):
        with self.assertRaisesRegex(HTTPError, "504"):
            self.get("silent")
        self.start_worker()
        self.wait_for("Forty")
        self.assert_the_answer_ends()
        self.assertEqual({"cut", "failed"} & {*self.reports()}, set())

    def test_a_reconnect_waits_for_the_broker(self):
        self.start_worker()
        self.wait_for("Forty")
        self.link.is_down = True
        self.nginx.kill()
        self.nginx.wait()
        self.start_nginx()
        self.wait_for("open", 2)
        self.link.is_down = False
        self.assert_the_answer_ends()
        self.assertNotIn("failed", self.reports())

    def test_the_page_outlives_a_restart_of_its_server(self):
        self.start_worker()
        self.wait_for("Forty")
        self.server.kill()
        self.wait_for("failed")
        self.start_server()
        self.assert_the_answer_ends()


class Workflows(ModuleScenario):
    def shown(self, **sources):
        """Runs the workflow `flow`, and returns the values that a reader keeps."""
        self.create_queue()
        self.enqueue("flow", "j")
        self.work(**sources)
        self.assertEqual(self.finished("j")["state"], "completed", self.log())
        kept = []
        for entry in self.broker.call(self.job_path("j") + "/output")["entries"]:
            kept = ([*kept, entry] if entry["kind"] == "value"
                    else [each for each in kept if each["step"] != entry["step"]])
        return [each["value"] for each in kept]

    def test_a_fallback_in_the_same_step_replaces_half_an_answer(self):
        code = indent(printed(GUIDE, "models"), " " * 16)
        self.assertEqual(self.shown(python=f"""
            def write_answer(model):
                current_job().write(model)
                assert model == "small"

            @app.workflow(queue=queue)
            def flow():
                job = current_job()\n{code}
        """, typescript=f"""
            app.workflow('flow', {{ queue }}, async (_, job) => {{
                function writeAnswer(model) {{
                  job.write(model);
                  if (model !== 'small') throw new Error('overloaded');
                }}\n{code}
            }});
        """), ["small"])

    def test_a_retry_of_an_outer_step_moves_its_values_behind_the_inner_ones(self):
        self.assertEqual(self.shown(python="""
            @app.workflow(queue=queue)
            def flow():
                job, failures = current_job(), [OSError()]
                def outer():
                    job.write("A")
                    job.step("inner", lambda: job.write("B"))
                    job.write("C")
                    if failures:
                        raise failures.pop()
                job.step("outer", outer, retries=1, backoff=(0, 0))
        """, typescript="""
            app.workflow('flow', { queue }, async (_, job) => {
              let calls = 0;
              await job.step('outer', async () => {
                job.write('A');
                await job.step('inner', () => job.write('B'));
                job.write('C');
                if (calls++ === 0) throw new Error('failed');
              }, { retries: 1, backoffMs: [0, 0] });
            });
        """), ["B", "A", "C"])
