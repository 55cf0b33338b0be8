"""Runs SQL through psql, because some tests run under a Python that has no database driver."""
import subprocess
from glob import glob


def psql_command(conninfo: str) -> list[str]:
    """Prints bare rows and stops at an error. Debian's psql on PATH is a slow Perl wrapper."""
    return [max(glob("/usr/lib/postgresql/*/bin/psql")), "-qXAt", "-vON_ERROR_STOP=1", conninfo]


class Connection:
    """It keeps its transaction, locks and settings between calls. An error closes it."""

    _END = "end of the output"

    def __init__(self, conninfo: str) -> None:
        self._psql = subprocess.Popen(
            psql_command(conninfo), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def run(self, script: str) -> str:
        """Sends the statements one by one, and returns their rows."""
        assert self._psql.stdin and self._psql.stdout
        print(f"{script};\n\\echo {self._END}", file=self._psql.stdin, flush=True)
        output = ""
        while (line := self._psql.stdout.readline()) != f"{self._END}\n":
            assert line, f"failed: {script}"
            output += line
        return output.strip()

    def close(self) -> None:
        self._psql.communicate("\\quit\n")


class Pool:
    """Keeps connections, because a new one costs far more than most statements. Thread-safe."""

    def __init__(self, conninfo: str) -> None:
        self._conninfo = conninfo
        self._idle: list[Connection] = []

    def run(self, statements: str) -> str:
        """As with `psql -c`, the statements form one transaction and leave no session state."""
        try:
            connection = self._idle.pop()
        except IndexError:
            connection = Connection(self._conninfo)
        # \gexec sends the string as one query, which psql would otherwise split.
        rows = connection.run(f"select $pool${statements}$pool$ \\gexec\ndiscard all")
        self._idle.append(connection)
        return rows

    def disconnect(self) -> None:
        """Call it when the server may restart. The next `run` connects again."""
        while self._idle:
            self._idle.pop().close()
