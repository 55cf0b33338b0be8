"""The interrupted async handler of a tracked job counts as running until its threads have ended."""
from typing import Any

from harness.forking import ForkedPython
from harness.modules import ModuleScenario
from support.runner import slow
from support.waiting import eventually

from .case import WorkerCase, is_running

WAYS = ("to_thread", "loop", "group", "executor")


class Threads(WorkerCase):
    def work(self, *arguments: object, **settings: Any) -> ForkedPython:
        worker = self._launch(
            ForkedPython, ["-m", "queen_broker", "worker", "threaded", *arguments], **settings)
        self.events.wait_for_log("consuming", 2)
        return worker

    def run_other_job(self) -> None:
        """It needs a slot, and its ack follows any that the worker has sent before."""
        self.enqueue("other", job_id="other")
        eventually(lambda: self.broker.job(self.queue, "other")["state"] == "completed")

    def choose_wallet(self, *ways: str) -> None:
        for way in ways:
            self.enqueue("order", job_id=way, way=way)
        self.events.wait("paying", len(ways))
        for way in ways:
            self.broker.call(f"jobs/{self.escaped_queue}/{way}/signals/wallet", b"{}")
        self.events.wait("cancelled", len(ways))

    def test_a_parent_and_a_hook_wait_for_the_thread_of_a_stopped_child(self) -> None:
        self.work("--concurrency", len(WAYS) + 1)
        self.choose_wallet(*WAYS)
        self.run_other_job()
        self.assertEqual(self.broker.depth(self.queue)[1], len(WAYS))
        self.assertEqual(self.events.find("wallet") + self.events.find("hook"), [])
        self.open("pay")
        self.events.wait("wallet", len(WAYS))
        self.events.wait("hook", len(WAYS))
        self.assertCountEqual([each["way"] for each in self.events.find("paying")], WAYS)

    def test_a_job_that_has_timed_out_keeps_its_lease_and_frees_its_slot(self) -> None:
        self.work("--slots", 1, "--grace", 600, task={"timeout": 0.2, "retries": 0})
        self.enqueue("card", job_id="card", way="to_thread")
        self.events.wait("cancelled")
        self.run_other_job()
        self.assertEqual(self.broker.job(self.queue, "card")["state"], "running")
        self.open("pay")
        self.events.wait("hook")
        self.assertEqual(self.errors(), ["the job timed out after 0.2 s"])

    def test_an_untracked_job_is_retried_beside_its_thread(self) -> None:
        self.work("--grace", 600, task={"timeout": 0.2, "retries": 1, "backoff": [0, 0]})
        self.enqueue("card", way="to_thread")
        self.events.wait("paying", 2)
        self.events.wait("hook")
        self.assertEqual(self.events.find("paid"), [])

    @slow  # a step has 3 s to stop
    def test_a_step_that_has_timed_out_is_retried_only_after_its_thread(self) -> None:
        self.work("--grace", 600)
        self.enqueue("overruns", job_id="order", way="to_thread")
        self.events.wait("cancelled")
        self.run_other_job()
        self.assertIsNone(self.broker.job(self.queue, "order")["lastError"])
        self.open("pay")
        self.events.wait("paying", 2)

    def test_threads_that_outlast_the_grace_period_do_not_stop_the_worker(self) -> None:
        worker = self.work("--concurrency", 1, "--grace", 0.1, task={"timeout": 0.2, "retries": 0})
        for job_id in "ab":
            self.enqueue("card", job_id=job_id, way="to_thread")
        self.events.wait("hook", 2)
        self.open("pay")
        self.events.wait("paid", 2)
        self.run_other_job()
        self.stop(worker)

    def test_a_child_process_is_killed_before_the_parent_goes_on(self) -> None:
        self.work("--processes", 2, "--kill-after", 0.3)
        self.choose_wallet("to_thread")
        self.events.wait("wallet")
        self.assertFalse(is_running(self.events.find("paying")[0]["pid"]))

    def test_a_handler_that_is_not_interrupted_may_leave_a_thread_behind(self) -> None:
        self.work(task={"retries": 0})
        self.enqueue("card", job_id="card", way="abandons")
        self.events.wait("hook")

    def test_a_process_pool_receives_the_function_itself(self) -> None:
        self.work()
        self.enqueue("in_process", job_id="n", n=-7)
        eventually(lambda: self.broker.job(self.queue, "n").get("result") == 7)


HANGING = """
    async def hang():
        emit("start")
        await asyncio.to_thread(block, "never")

    bare = app.task(queue=queue, name="bare", track=True)(hang)
    app.task(queue=queue, name="hooked", track=True)(hang).on_failure(lambda failed: None)

    @app.task(queue=queue, track=True)
    async def reporting():
        await current_job().progress_async(1)
        await hang()

    @app.task(queue=queue, track=True)
    async def stepping():
        await current_job().step_async("hang", hang)

    @app.workflow(queue=queue)
    def parent():
        current_job().invoke("child", bare.call())

    @app.workflow(queue=queue)
    def fans_out():
        current_job().children("list", [bare.call()])
"""


class HungThreads(ModuleScenario):
    language = "python"

    def test_only_a_job_that_nothing_follows_gives_its_lease_up_after_the_grace_period(self):
        self.create_queue(leaseTime=2)
        for task in "bare", "hooked", "reporting", "stepping", "parent", "fans_out":
            self.enqueue(task, task)
        self.work("--grace", 0.1, python=HANGING)
        self.events.wait("start", 6)
        for job_id in "hooked", "stepping", "parent", "fans_out":
            self.broker.call(self.job_path(job_id), method="DELETE")
        eventually(lambda: self.log().count("has been cancelled") == 4)
        for job_id in "bare", "reporting":
            self.broker.call(self.job_path(job_id), method="DELETE")
            eventually(lambda: not self.broker.job(self.queue, job_id)["held"])
        self.assertEqual(self.log().count("is left behind"), 2)
        self.assertEqual(self.broker.depth(self.queue)[1], 4)

    def test_a_job_whose_thread_ends_in_the_grace_period_is_not_kept(self):
        self.create_queue(leaseTime=2)
        self.enqueue("pay", "j")
        self.work("--grace", 600, python="""
            import gc, weakref
            class Card: pass
            cards = weakref.WeakSet()

            @app.task(queue=queue, track=True)
            async def pay():
                current_job().payload["card"] = card = Card()
                cards.add(card)
                emit("start")
                try:
                    await asyncio.to_thread(block, "paid")
                finally:
                    emit("cancelled")

            @app.task(queue=queue, track=True)
            async def kept():
                while cards:
                    gc.collect()
                    await asyncio.sleep(0.05)
        """)
        self.events.wait("start")
        self.broker.call(self.job_path("j"), method="DELETE")
        self.events.wait("cancelled")
        self.open("paid")
        self.enqueue("kept", "k")
        self.assertEqual(self.finished("k")["state"], "completed")

    def test_a_drain_waits_for_the_thread_of_a_job_that_has_given_its_lease_up(self):
        self.cancel_in_a_drain(grace=0.1, timeout=600)

    def test_a_drain_also_waits_if_the_job_times_out_in_its_grace_period(self):
        self.cancel_in_a_drain(grace=15, timeout=15)

    def cancel_in_a_drain(self, grace, timeout):
        self.create_queue(leaseTime=2)
        self.enqueue("pay", "j")
        worker = self.work("--grace", grace, "--drain", python=f"""
            def charge():
                block("paid")
                time.sleep(3)  # longer than a drain takes to find its queue empty
                emit("recorded")

            @app.task(queue=queue, track=True, timeout={timeout})
            async def pay():
                emit("start")
                await asyncio.to_thread(charge)
        """)
        self.events.wait("start")
        self.broker.call(self.job_path("j"), method="DELETE")
        eventually(lambda: not self.broker.job(self.queue, "j")["held"])
        self.open("paid")
        self.assertEqual(worker.wait(60), 0)
        self.events.wait("recorded")
