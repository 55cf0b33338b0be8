"""What `queenctl doctor` says about each kind of encrypted data after a rotation of the key."""
import json

from harness import HOUR, Broker, Case, Queue, fence
from support.waiting import eventually

OLD_KEY, NEW_KEY = "a" * 64, "b" * 64
NEEDED = "encryption.decryption_keys is still needed for "
# What doctor must name if only this column has encrypted values.
ENCRYPTED = {
    "job_children.result": ["child results"],
    "job_output.value": ["job logs", "output values"],
    "job_steps.value": ["progress reports", "saved failures", "signals", "steps"],
    "jobs.payload": ["cancelled jobs"],
    "jobs.result": ["results"],
    "log_dlq.payload": ["dead letters"],
    "log_segments.blob": ["messages"],
    "log_timers.payload": ["timers"],
    "mailboxes.payload": ["start calls"],
    "notice_segments.blob": ["failure notices"],
    "notices.payload": ["failure notices"],
}
NEVER_ENCRYPTED = ["log_timer_keys.hash", "log_segments.hashes", "log_txns.hashes"]
FLAGS = ["job_children.encrypted", "job_output.encrypted", "job_steps.encrypted", "jobs.payload_encrypted",
         "jobs.result_encrypted", "log_dlq.encrypted", "log_timers.encrypted", "mailboxes.encrypted",
         "notices.encrypted"]


def setUpModule() -> None:
    global broker
    broker = Broker(f"encryption: {{key: {OLD_KEY}}}")
    # Keeps the broker from sending the notices.
    broker.sql("create function put_off() returns trigger language plpgsql as "
               "$$ begin new.due_at := 'infinity'; return new; end $$; "
               "create trigger put_off before insert on queen.notices for each row execute function put_off()")


def doctor(*flags: str, key: str = NEW_KEY, others: str = OLD_KEY) -> dict[str, str]:
    config = broker.folder / "doctor.yaml"
    config.write_text(f"encryption: {{key: {key}, decryption_keys: {others}}}")
    result = broker.ctl("doctor", "--json", "--config", config, "--data", broker.folder / "data", *flags)
    return json.loads(result.stdout)["encryption keys"]


def store_every_kind() -> Queue:
    queue = Queue(broker, encryptionEnabled=True)
    broker.post(queue.path + "/notices")
    message = queue.start()
    broker.save(message, "step")
    broker.step(message, "save", name="failed", kind="failure", value={})
    broker.step(message, "progress", value=1)
    broker.post("/output", items=[{**fence(message), "seq": 1, kind: [{}]} for kind in ("lines", "values")])
    queue.signal("early")
    broker.post(queue.job_path() + "/start/topic", value=1, start={"payload": 1})
    broker.post("/steps/children", **fence(message), name="all", first=0, items=[queue.item("child")])
    broker.ack(queue.take(), result=1)
    broker.ack(queue.start("dead"), "dlq")
    queue.push("cancelled")
    queue.cancel("cancelled")
    queue.push("later", delayMs=HOUR)
    queue.push("never", delayMs=HOUR)
    queue.cancel("never")
    queue.configure(encryptionEnabled=False)  # what is stored stays encrypted
    return queue


def erase(kept: str = "") -> None:
    """Empties the encrypted columns, except one."""
    columns = (name.split(".") for name in ENCRYPTED if name != kept)
    for table, name in columns:
        broker.sql(f"update queen.{table} set {name} = ''")


class Rotation(Case):
    def setUp(self) -> None:
        erase()

    def test_every_column_that_could_be_encrypted_is_listed(self) -> None:
        found = broker.sql("select table_name || '.' || column_name from information_schema.columns "
                           "where table_schema = 'queen' and (udt_name ~ 'bytea' or column_name ~ 'encrypted')")
        self.assertCountEqual(found.split(), [*ENCRYPTED, *NEVER_ENCRYPTED, *FLAGS])

    def test_each_column_alone_needs_the_old_key(self) -> None:
        for name, kinds in ENCRYPTED.items():
            with self.subTest(name):
                queue = store_every_kind()
                erase(kept=name)
                named = ", ".join(f"{kind} of queue {queue.name}" for kind in kinds)
                self.assert_has(doctor(), status="ok", detail=NEEDED + named)
                self.assert_has(doctor(others="none"), status="error", detail="no configured key decrypts " + named)

    def test_a_key_that_has_encrypted_nothing_is_not_needed(self) -> None:
        queue = store_every_kind()
        broker.ack(queue.start("without a result"))
        self.assertIn("do not need", doctor(key=OLD_KEY, others=NEW_KEY)["detail"])

    def test_a_sample_never_shows_that_a_key_is_not_needed(self) -> None:
        queue = Queue(broker)
        broker.save(queue.start(), "step")
        broker.sql("insert into queen.job_steps select run_id, at, encrypted, n, kind, value "
                   "from queen.job_steps, generate_series(1, 10000) n where value <> ''")
        self.addCleanup(broker.sql, "delete from queen.job_steps")
        self.assertIn("--full", doctor(key=OLD_KEY, others=NEW_KEY)["advice"])
        self.assertIn("do not need", doctor("--full", key=OLD_KEY, others=NEW_KEY)["detail"])

    def test_the_spool_needs_the_old_key(self) -> None:
        queue = Queue(broker)
        broker.post("/system/maintenance", enabled=True)
        queue.push()
        found = doctor()
        broker.post("/system/maintenance", enabled=False)
        eventually(lambda: not list(broker.folder.glob("data/spool/*.spool")))
        self.assert_has(found, detail=f"{NEEDED}spooled messages of queue {queue.name}")
