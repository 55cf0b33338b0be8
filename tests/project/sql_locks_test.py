"""Each locking clause in sql/functions applies to a table, because PostgreSQL ignores others."""

import re
import unittest
from pathlib import Path

FUNCTIONS = Path(__file__).resolve().parents[2] / "sql" / "functions"
# PostgreSQL itself checks a clause with OF.
CLAUSE = re.compile(r"FOR\s+(NO KEY |KEY )?(UPDATE|SHARE)\b(?!\s+OF\b)")
ONE_TABLE = re.compile(r"queen\.[%\w]+( \w+)?")


def last_from_list(code):
    """The FROM list of the query in which the code ends. `[]` replaces what is in parentheses."""
    query, replaced = code.rpartition(";")[2], True
    while replaced:
        query, replaced = re.subn(r"\([^()]*\)", "[]", query)
    after_from = re.split(r"(?<!DISTINCT )\bFROM\b", query)[-1]
    return re.split(r"\b(WHERE|ORDER BY|LIMIT)\b", after_from)[0].strip()


def doubtful_locks(text):
    code = re.sub(r"(^|\s)-- .*", "", text)
    sources = [last_from_list(code[:clause.start()]) for clause in CLAUSE.finditer(code)]
    return [source for source in sources if not ONE_TABLE.fullmatch(source)]


class SqlLocks(unittest.TestCase):
    def test_a_locking_query_reads_one_table_or_names_it_with_of(self):
        found = {path: doubtful_locks(path.read_text()) for path in FUNCTIONS.rglob("*.sql")}
        self.assertTrue(found)
        self.assertEqual({path: locks for path, locks in found.items() if locks}, {})

    def test_a_lock_on_a_function_or_a_with_query_is_found(self):
        self.assertEqual(doubtful_locks("""
            SELECT FROM queen._step(f(1)) s WHERE EXISTS (SELECT FROM queen.jobs) FOR UPDATE;
            WITH w AS (SELECT FROM queen.jobs) SELECT FROM w FOR KEY SHARE;
            SELECT FROM queen.jobs j WHERE EXISTS (SELECT FROM queen._step(1)) FOR UPDATE;
            SELECT FROM queen._step(1) s, queen.jobs j FOR UPDATE OF j;
        """), ["queen._step[] s", "w"])
