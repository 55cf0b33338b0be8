"""Django's language and time zone. The step `python_latest` repeats this with a newer asgiref."""
from harness.modules import ModuleScenario

MODULE = """
    import django
    from django.conf import settings
    from django.utils import timezone, translation
    settings.configure(USE_TZ=True, TIME_ZONE="UTC")
    django.setup()

    @app.task(queue=queue)
    def plain():
        emit("saw", locale=f"{translation.get_language()} {timezone.get_current_timezone_name()}")
        translation.activate("de")
        timezone.activate("Asia/Tokyo")

    @app.task(queue=queue)
    async def awaiting():
        plain()

    @app.task(queue=queue)
    async def threaded():
        await asyncio.to_thread(plain)
"""
HOOKS = """
    app.on_start(lambda: translation.activate("fr"))

    @app.on_start
    async def choose_zone():
        timezone.activate("Europe/Paris")
"""
# A `Local` that behaves as that of asgiref 3.12 does, which neither Debian nor conda-forge has.
THREAD_BOUND = """
    import asgiref.local, contextvars, threading
    class Local:
        def __init__(self, thread_critical=False):
            vars(self)["variable"] = contextvars.ContextVar("asgiref.local", default=(0, {}))
        def own(self):
            thread, values = self.variable.get()
            return dict(values) if thread == threading.get_ident() else {}
        def __getattr__(self, name):
            return getattr(type("Values", (), self.own()), name)
        def __setattr__(self, name, value):
            self.variable.set((threading.get_ident(), self.own() | {name: value}))
        def __delattr__(self, name):
            (values := self.own()).pop(name)
            self.variable.set((threading.get_ident(), values))
    import asgiref.sync
    asgiref.local.Local = Local
"""


class Locales(ModuleScenario):
    language = "python"

    def check(self, module, expected):
        self.create_queue()
        for task in ["plain", "plain", "awaiting", "awaiting", "threaded", "threaded"] * 3:
            self.enqueue(task)
        self.work("--concurrency", 2, python=module)
        self.assertEqual({each["locale"] for each in self.events.wait("saw", 18)}, {expected})

    def test_those_of_a_job_end_with_it(self):
        self.check(MODULE, "en-us UTC")

    def test_those_of_the_start_hooks_reach_every_job(self):
        self.check(MODULE + HOOKS, "fr Europe/Paris")

    def test_so_they_do_if_each_thread_sees_only_its_own_values(self):
        self.check(THREAD_BOUND + MODULE + HOOKS, "fr Europe/Paris")

    def test_a_thread_may_call_a_proxy_and_leaves_the_jobs_language_alone(self):
        self.create_queue()
        self.work(python=MODULE + """
    class Proxy:
        __getattr__ = lambda self, name: self
        __call__ = lambda self, gate: block(gate)

    @app.task(queue=queue)
    async def switching():
        translation.activate("fr")
        call = asyncio.ensure_future(asyncio.to_thread(Proxy().method, "switched"))
        await asyncio.sleep(0)
        translation.activate("de")
        open("switched", "w").close()
        await call
        emit("saw", language=translation.get_language())
""")
        self.enqueue("switching")
        self.assertEqual(self.events.wait("saw")[0]["language"], "de")
