"""Runs the program of docs/workers/output.md, as it is printed."""
import json
import os
import re
import subprocess
from pathlib import Path
from textwrap import dedent
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from harness.modules import ModuleScenario
from harness.scenario import LANGUAGE

GUIDE = (Path(os.environ["QUEEN_CLIENTS_ROOT"]) / "docs/workers/output.md").read_text()
SERVICES = {"python": """
    def ask_model(question):
        yield "Forty"
        block("go")
        assert current_job().attempt > 1
        yield "-two\\n\\n"

    @app.on_start
    async def serve():
        site = web.Application()
        site.router.add_get("/answers/{id}", stream_answer)
        await (runner := web.AppRunner(site)).setup()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        emit("listening", port=runner.addresses[0][1])
""", "typescript": """
    let calls = 0;
    async function* askModel() {
      yield 'Forty';
      await wait('go');
      if (calls++ === 0) throw new Error('hung up');
      yield '-two\\n\\n';
    }
    const server = (await import('node:http'))
      .createServer((request, reply) => streamAnswer(request.url.split('/')[2], request, reply))
      .listen(0, '127.0.0.1', () => emit('listening', { port: server.address().port }));
"""}


def text_of_page(events):
    """Gives the events to the page's script."""
    return subprocess.check_output(["node", "-e", f"""
        const jobId = 'j', element = {{}}, document = {{ querySelector: () => element }};
        class EventSource extends EventTarget {{}}
        {re.search("<script>(.*)</script>", GUIDE, re.S)[1]}
        {json.dumps(events)}.forEach(source.onmessage);
        process.stdout.write(element.textContent);"""], text=True)


class Guide(ModuleScenario):
    def connect(self, headers, job="j"):
        url = f"http://127.0.0.1:{self.events.wait('listening')[0]['port']}/answers/{job}"
        with urlopen(Request(url, headers=headers), timeout=90) as response:
            while lines := list(iter(lambda: response.readline().decode().strip(), "")):
                yield dict(line.split(": ", 1) for line in lines)

    def test_a_page_resumes_after_a_reconnect_and_a_retry(self):
        fence = "```python" if LANGUAGE == "python" else "```js"
        code = re.sub("""["']answers["']""", "queue", GUIDE.split(fence)[1].split("```")[0])
        self.create_queue(retryLimit=1, retryDelay=0)
        self.enqueue("answer", "j", question="?")
        self.work(**{LANGUAGE: code + dedent(SERVICES[LANGUAGE])})
        first = self.connect({})
        events = [next(first), next(first)]
        first.close()
        self.assertEqual(text_of_page(events), "Forty")
        self.open("go")
        *rest, end = self.connect({"Last-Event-ID": events[-1]["id"]})
        self.assertEqual((len(rest), end), (3, {"event": "end", "data": "completed"}))
        self.assertEqual(text_of_page(events + rest), "Forty-two\n\n")
        with self.assertRaisesRegex(HTTPError, "404"):
            next(self.connect({}, "unknown"))
