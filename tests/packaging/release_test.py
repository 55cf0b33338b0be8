"""Runs tools/release, and upgrades an application from the previous release's libraries."""
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest
import zipfile
from pathlib import Path

import previous
from deployment import ROOT, scratch
from support.broker import Broker

VERSION = subprocess.check_output([ROOT / "tools/version"], text=True).strip()
LICENCE = (ROOT / "LICENSE").read_bytes()
ENVIRONMENT = {**os.environ, "PYTHONPATH": "", "PIP_NO_INDEX": "1", "PIP_NO_CACHE_DIR": "1",
               "npm_config_prefer_offline": "true", "npm_config_audit": "false",
               "npm_config_update_notifier": "false"}


def call(folder, *command, status=0, **environment):
    result = subprocess.run(command, cwd=folder, env={**ENVIRONMENT, **environment}, text=True,
                            stdin=subprocess.DEVNULL, capture_output=True)
    assert result.returncode == status, f"{command}\n{result.stdout}{result.stderr}"
    return result.stdout if status == 0 else result.stderr


class Libraries(unittest.TestCase):
    """Uses a copy of the working tree, in which the changes are committed."""

    @classmethod
    def setUpClass(cls):
        cls.checkout = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="queen-")))
        names = call(ROOT, "git", "ls-files", "--cached", "--others", "--exclude-standard")
        for name in names.splitlines():
            if (ROOT / name).is_file():
                (cls.checkout / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(ROOT / name, cls.checkout / name)
        git = ["git", "-c", "user.name=test", "-c", "user.email=", "-c", "commit.gpgsign=false"]
        for arguments in (["init"], ["add", "."], ["commit", "-m", "Copy"]):
            call(cls.checkout, *git, *arguments)
        call(cls.checkout, "tools/release", "--libraries")
        cls.dist = cls.checkout / "build/dist"
        cls.wheel = cls.dist / f"queen_broker-{VERSION}-py3-none-any.whl"
        cls.tarball = cls.dist / f"queen-broker-{VERSION}.tgz"
        [cls.sdist] = cls.dist.glob(f"queen?broker-{VERSION}.tar.gz")

    def python_application(self):
        folder = scratch(self)
        call(folder, sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", "env")
        return folder, folder / "env/bin/python"

    def test_a_checkout_with_changes_is_rejected(self):
        stray = self.checkout / "stray.txt"
        stray.touch()
        self.addCleanup(stray.unlink)
        self.assertIn("stray.txt", call(self.checkout, "tools/release", "--libraries", status=1))

    def test_every_file_has_a_checksum_and_the_licence(self):
        self.assertCountEqual(
            call(self.dist, "sha256sum", "--check", "SHA256SUMS").splitlines(),
            [f"{file.name}: OK" for file in (self.wheel, self.sdist, self.tarball)])
        with zipfile.ZipFile(self.wheel) as wheel:
            [name] = [name for name in wheel.namelist() if name.endswith("/LICENSE")]
            self.assertEqual(wheel.read(name), LICENCE)
        for file in (self.sdist, self.tarball):
            with tarfile.open(file) as archive:
                [name] = [name for name in archive.getnames() if name.endswith("/LICENSE")]
                self.assertEqual(archive.extractfile(name).read(), LICENCE)

    def test_pip_installs_the_sdist_and_a_git_url(self):
        for source in (self.sdist, f"git+file://{self.checkout}#subdirectory=clients/python"):
            folder, python = self.python_application()
            call(folder, python, "-m", "pip", "install", "--no-build-isolation", source)
            self.assertEqual(call(folder, python, "-m", "queen_broker", "--version"),
                             f"queen-broker {VERSION}\n")

    def test_an_application_upgrades_with_the_edit_of_the_changelog(self):
        old = scratch(self)
        previous.export(old, "clients", "examples/workers")
        app, python = self.python_application()
        shutil.copytree(old / "examples/workers", app, dirs_exist_ok=True)
        (app / "package.json").write_text("{}")
        pip = [python, "-m", "pip"]
        call(old, *pip, "wheel", "--no-deps", "--no-build-isolation", old / "clients/python")
        call(old, "npm", "pack", old / "clients/typescript")
        call(app, *pip, "install", *old.glob("*.whl"))
        call(app, "npm", "install", *old.glob("*.tgz"))
        url = Broker().url
        call(app, python, "producer.py", "ada", QUEEN_URL=url)

        call(app, *pip, "install", "--upgrade", self.wheel)
        call(app, "npm", "install", "--ignore-scripts", self.tarball)
        for tasks in app.glob("tasks.*"):
            tasks.write_text(re.sub(", strict(=True|: true)", "", tasks.read_text()))
        for command, module, producer in [
            ([python, "-m", "queen_broker"], "tasks:app", ["node", "producer.mjs", "bob"]),
            (["node_modules/.bin/queen-broker"], "tasks.mjs", [python, "producer.py", "cy"]),
        ]:
            self.assertEqual(call(app, *command, "--version"), f"queen-broker {VERSION}\n")
            call(app, *producer, QUEEN_URL=url)
            # One job at a time, because two threads' unbuffered prints mix their words.
            output = call(app, *command, "worker", module, "--drain", "--concurrency", "1",
                          QUEEN_URL=url)
            self.assertIn(f"sent to {producer[-1]}", output)
            self.assertEqual("sent to ada" in output, module == "tasks:app")
