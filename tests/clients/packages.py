"""Installs the wheel and the npm package outside the checkout, and follows the guide.

Nothing is downloaded: the dependencies are Debian's, and those that the step "build" installed.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import psycopg

from harness.broker import shared_broker
from harness.scenario import WORK
from support.waiting import eventually

ROOT = Path(__file__).parents[2]
MODULES = WORK / "typescript/node_modules"


def guide_commands():
    """Each command in the `console` blocks of the guide and its examples, with its output."""
    page = "".join((ROOT / folder / "workers/README.md").read_text()
                   for folder in ("docs", "examples"))
    blocks = "".join(re.findall(r"(?ms)^```console\n(.*?)^```$", page))
    return re.findall(r"(?m)^\$ (.*)\n((?:[^$].*\n)*)", blocks)


class Packages(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="queen-packages-")))
        self.app = shutil.copytree(ROOT / "examples/workers", self.folder / "app")
        self.environment = {**os.environ, "PATH": f"{self.folder}/venv/bin:{os.environ['PATH']}",
                            "npm_config_offline": "true", "npm_config_update_notifier": "false"}
        del self.environment["PYTHONPATH"]

    def call(self, *command, cwd=None):
        result = subprocess.run(command, cwd=cwd or self.app, env=self.environment, timeout=120,
                                stdin=subprocess.DEVNULL, capture_output=True, text=True)
        self.assertEqual(result.returncode, 0, f"{command}\n{result.stdout}{result.stderr}")
        return result.stdout

    def copy_library(self, language):
        """Builds leave files behind, so they run in a copy."""
        ignore = shutil.ignore_patterns("node_modules", "build", "dist", "*.egg-info")
        return shutil.copytree(ROOT / "clients" / language, self.folder / language, ignore=ignore)

    def install_wheel(self):
        venv = self.folder / "venv"
        self.call(sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", venv)
        pip = [venv / "bin/python", "-m", "pip", "--disable-pip-version-check", "--no-cache-dir"]
        self.call(*pip, "wheel", "--no-index", "--no-deps", "--no-build-isolation",
                  self.copy_library("python"))
        self.call(*pip, "install", "--no-index", *self.app.glob("queen_broker-*.whl"))
        self.assertTrue(list(venv.glob("lib/*/site-packages/queen_broker/py.typed")))

    def install_npm_package(self):
        source = self.copy_library("typescript")
        (source / "node_modules").symlink_to(MODULES)
        (self.app / "package.json").write_text("{}")
        self.call("npm", "install", "--install-links", source, "--no-audit", "--no-fund",
                  "--cache", self.folder / "cache")
        self.assertTrue((self.app / "node_modules/queen-broker/dist/index.d.ts").exists())
        (self.app / "node_modules/pg").symlink_to(MODULES / "pg")

    def test_the_commands_of_the_guide_print_the_output_shown(self):
        self.install_wheel()
        self.install_npm_package()
        broker = shared_broker()
        self.environment.update(
            QUEEN_URL=broker.url,
            DATABASE_URL=f"postgresql://queen@/queen?host={broker.database['host']}")
        database = self.enterContext(psycopg.connect(**broker.database, autocommit=True))

        commands = guide_commands()
        self.assertNotEqual(commands, [])
        for command, output in commands:
            self.assertEqual(self.call("bash", "-c", command), output, command)
            # The next command may be a worker that exits unless the job has been relayed.
            eventually(lambda: not database.execute("SELECT FROM queen.log_staged").rowcount)
        self.assertEqual(broker.ignored_fields(), [])
