"""The previous release, from the repository's history."""
import fcntl
import os
import subprocess
import unittest
from contextlib import suppress
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COMMIT = "38cd2b86de5d38eb19ce5967be91a6aaef7b7a0f"  # 0.8.0


def export(folder, *paths):
    """Writes the release's source to `folder`. Skips the test in a checkout without that commit."""
    archive = subprocess.run(["git", "-C", ROOT, "archive", COMMIT, *paths], capture_output=True)
    if archive.returncode != 0:
        raise unittest.SkipTest(f"the previous release is missing: {archive.stderr.decode()}")
    folder.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)


def libraries(work: Path) -> Path:
    """Returns the folder of the release's libraries. `work` is the folder of tests/clients/run."""
    subprocess.run([ROOT / "tests/clients/run", work, "released", COMMIT], check=True)
    return work / f"released-{COMMIT}"


def broker():
    """Returns QUEEND_PREVIOUS, or else builds the release's broker beside that of QUEEND."""
    if path := os.environ.get("QUEEND_PREVIOUS"):
        return path
    source = Path(os.environ["QUEEND"]).parents[1] / "previous" / COMMIT
    source.mkdir(parents=True, exist_ok=True)
    with (source / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several tests may ask at once
        export(source)  # the files keep the commit's time, so a second build has nothing to do
        for command in (["--preset", "release", "-DQUEEN_BUILD_TESTS=OFF"],
                        ["--build", "--preset", "release", "--parallel", str(os.cpu_count()),
                         "--target", "queend", "shipped_plugins"]):
            subprocess.run(["cmake", *command], cwd=source, check=True)
    return str(source / "build/release/bin/queend")


if __name__ == "__main__":
    with suppress(unittest.SkipTest):  # the tests that need it report that
        print(broker())
